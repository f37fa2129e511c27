/* Makes calls of Python's arguments. Keys and values are checked here, and are copied only if they could change. */
#include "client/python/extension/native.h"

/* The fields of an operation, in the order of their arguments. Those behind the key may be left out. */
enum field { OP, KEY, VALUE, TTL_MS, FLAGS, MODE, VERSION, DELTA, INITIAL, FIELD_COUNT };

static PyObject **
holders_of(struct call *call, size_t index)
{
	return (PyObject **)(void *)(call->requests + call->batch.count) + 2 * index;
}

static void
free_call(PyObject *self)
{
	struct call *call = (struct call *)self;
	PyTypeObject *type = Py_TYPE(self);

	slipring_batch_free(&call->batch);
	for (size_t i = 0; i < 2 * call->batch.count; i++)
		Py_XDECREF(holders_of(call, 0)[i]);
	Py_XDECREF(call->extra);
	Py_XDECREF(call->keys);
	PyObject_Free(self);
	Py_DECREF(type);
}

static struct call *
new_call(PyObject *module, enum shape shape, PyObject *extra, Py_ssize_t count)
{
	const struct module_state *state = PyModule_GetState(module);
	struct call *call = count < 0 ? NULL : (struct call *)PyType_GenericAlloc(state->call_type, count);

	if (!call)
		return NULL;
	call->batch = (struct slipring_batch){ .count = (size_t)count, .requests = call->requests, .context = call };
	call->shape = shape;
	call->extra = native_hold(extra);
	return call;
}

static PyObject *
call_or_error(struct call *call, bool is_filled)
{
	if (is_filled)
		return (PyObject *)call;
	Py_XDECREF((PyObject *)call);
	return NULL;
}

static void
refuse_type(const char *what, PyObject *given)
{
	PyObject *name = PyObject_GetAttrString((PyObject *)Py_TYPE(given), "__name__");

	if (name)
		PyErr_Format(PyExc_TypeError, "a %s must be str or bytes, not %S", what, name);
	Py_XDECREF(name);
}

/* A str stands for its UTF-8. *holder keeps the bytes alive. */
static bool
take_bytes(const char *what, PyObject *given, PyObject **holder, const void **bytes, size_t *len)
{
	Py_ssize_t size = 0;
	char *data = NULL;

	if (PyUnicode_CheckExact(given) || PyUnicode_Check(given)) {
		*holder = native_hold(given);
		*bytes = PyUnicode_AsUTF8AndSize(given, &size);
	} else if (PyBytes_Check(given) || PyByteArray_Check(given) || PyMemoryView_Check(given)) {
		*holder = PyBytes_FromObject(given);
		if (*holder && PyBytes_AsStringAndSize(*holder, &data, &size) == 0)
			*bytes = data;
	} else {
		refuse_type(what, given);
	}
	*len = (size_t)size;
	return *bytes != NULL;
}

static bool
needs_key(enum slipring_op op)
{
	return op != SLIPRING_OP_PING && op != SLIPRING_OP_PING_WORKER && op != SLIPRING_OP_STATS &&
	    op != SLIPRING_OP_TOPOLOGY;
}

/* The request has its operation. `value` may be NULL. */
static bool
take_key_and_value(struct call *call, size_t index, PyObject *key, PyObject *value)
{
	struct slipring_request *request = &call->requests[index];
	const bool is_part = request->op == SLIPRING_OP_APPEND || request->op == SLIPRING_OP_PREPEND;
	const size_t limit = is_part ? SLIPRING_APPEND_MAX : SLIPRING_VALUE_MAX;
	PyObject **holders = holders_of(call, index);
	char text[80];

	if (!take_bytes("key", key, &holders[0], &request->key, &request->key_len))
		return false;
	if (needs_key(request->op) && (request->key_len == 0 || request->key_len > SLIPRING_KEY_MAX)) {
		snprintf(text, sizeof text, "the key has %zu bytes; keys have 1 to %d", request->key_len,
		    SLIPRING_KEY_MAX);
		return result_raise(SLIPRING_BAD_KEY, text);
	}
	if (value && !take_bytes("value", value, &holders[1], &request->value, &request->value_len))
		return false;
	if (request->value_len <= limit)
		return true;
	snprintf(text, sizeof text, "the value has %zu bytes; the limit is %zu", request->value_len, limit);
	return result_raise(SLIPRING_TOO_LARGE, text);
}

static bool
take_fields(struct call *call, size_t index, PyObject *const *fields, Py_ssize_t count)
{
	uint64_t numbers[FIELD_COUNT] = { 0 };

	if (count <= KEY || count > FIELD_COUNT) {
		PyErr_Format(PyExc_TypeError, "an operation has %zd fields", count);
		return false;
	}
	for (Py_ssize_t i = 0; i < count; i++) {
		if (i != KEY && i != VALUE)
			numbers[i] = PyLong_AsUnsignedLongLongMask(fields[i]);
		if (PyErr_Occurred())
			return false;
	}
	call->requests[index] = (struct slipring_request){ .op = (enum slipring_op)numbers[OP],
		.ttl_ms = numbers[TTL_MS], .flags = (uint32_t)numbers[FLAGS], .mode = (enum slipring_mode)numbers[MODE],
		.version = numbers[VERSION], .delta = numbers[DELTA], .initial = numbers[INITIAL] };
	return take_key_and_value(call, index, fields[KEY], count > VALUE ? fields[VALUE] : NULL);
}

/* one(shape, extra, *fields) */
PyObject *
call_one(PyObject *module, PyObject *const *arguments, Py_ssize_t count)
{
	const long shape = count > 2 ? PyLong_AsLong(arguments[0]) : -1;
	struct call *call;

	if (shape < 0 || shape > SHAPE_NODE)
		return PyErr_Format(PyExc_TypeError, "one() takes the shape of one result, an extra and fields");
	call = new_call(module, (enum shape)shape, arguments[1], 1);
	return call_or_error(call, call && take_fields(call, 0, arguments + 2, count - 2));
}

/* each(fail, keys) gets the keys of a list; each(fail, keys, values, ttl_ms, flags) stores them. */
PyObject *
call_each(PyObject *module, PyObject *arguments)
{
	PyObject *fail, *keys, *values = NULL;
	unsigned long long ttl_ms = 0;
	unsigned flags = 0;
	struct call *call;
	bool is_filled;

	if (!PyArg_ParseTuple(arguments, "OO!|O!KI", &fail, &PyList_Type, &keys, &PyList_Type, &values, &ttl_ms,
	    &flags))
		return NULL;
	call = new_call(module, values ? SHAPE_STORED : SHAPE_FOUND, fail, PyList_Size(keys));
	is_filled = call != NULL;
	if (call)
		call->keys = native_hold(keys);
	for (size_t i = 0; is_filled && i < call->batch.count; i++) {
		PyObject *key = PyList_GetItem(keys, (Py_ssize_t)i);
		PyObject *value = key && values ? PyList_GetItem(values, (Py_ssize_t)i) : NULL;

		call->requests[i].op = values ? SLIPRING_OP_SET : SLIPRING_OP_GET;
		call->requests[i].ttl_ms = ttl_ms;
		call->requests[i].flags = flags;
		is_filled = key && (value || !values) && take_key_and_value(call, i, key, value);
	}
	return call_or_error(call, is_filled);
}

static bool
take_tuple(struct call *call, size_t index, PyObject *tuple)
{
	PyObject *fields[FIELD_COUNT] = { NULL };
	const Py_ssize_t count = tuple ? PyTuple_Size(tuple) : -1;

	for (Py_ssize_t i = 0; i < count && i < FIELD_COUNT; i++)
		fields[i] = PyTuple_GetItem(tuple, i);
	return count >= 0 && take_fields(call, index, fields, count);
}

/* many(record, a list with a tuple of fields for each operation) */
PyObject *
call_many(PyObject *module, PyObject *arguments)
{
	PyObject *record, *operations;
	struct call *call;
	bool is_filled;

	if (!PyArg_ParseTuple(arguments, "OO!", &record, &PyList_Type, &operations))
		return NULL;
	call = new_call(module, SHAPE_RECORDS, record, PyList_Size(operations));
	is_filled = call != NULL;
	for (size_t i = 0; is_filled && i < call->batch.count; i++)
		is_filled = take_tuple(call, i, PyList_GetItem(operations, (Py_ssize_t)i));
	return call_or_error(call, is_filled);
}

/* compose(client, cookie) returns the requests as one frame, which is empty if they make none. */
static PyObject *
compose(PyObject *self, PyObject *arguments)
{
	const struct call *call = (struct call *)self;
	unsigned long long client, cookie;
	char frame[2048];

	if (!PyArg_ParseTuple(arguments, "KK", &client, &cookie))
		return NULL;
	return PyBytes_FromStringAndSize(frame,
	    (Py_ssize_t)slipring_compose_frame(call->requests, call->batch.count, client, cookie, frame, sizeof frame));
}

/* The slot of the first key. */
static PyObject *
slot(PyObject *self, PyObject *Py_UNUSED(unused))
{
	const struct call *call = (struct call *)self;

	return PyLong_FromLong(call->batch.count ? slipring_slot(call->requests->key, call->requests->key_len) : 0);
}

static PyMethodDef methods[] = {
	{ "result", result_of_call, METH_NOARGS, NULL },
	{ "compose", compose, METH_VARARGS, NULL },
	{ "slot", slot, METH_NOARGS, NULL },
	{ NULL, NULL, 0, NULL },
};
static PyType_Slot slots[] = { { Py_tp_dealloc, free_call }, { Py_tp_methods, methods }, { 0, NULL } };

PyType_Spec call_spec = { .name = "slipring._native.Call", .basicsize = sizeof(struct call),
	.itemsize = sizeof(struct slipring_request) + 2 * sizeof(PyObject *), .flags = Py_TPFLAGS_DEFAULT,
	.slots = slots };
