/* Turns the results of a call into Python's objects, and its failures into the exceptions of slipring.errors. */
#include "client/python/extension/native.h"

static PyObject *
decode(const char *text)
{
	return PyUnicode_DecodeUTF8(text, (Py_ssize_t)strlen(text), "replace");
}

static PyObject *
new_error(enum slipring_status status, const char *text)
{
	PyObject *errors = PyImport_ImportModule("slipring.errors");
	PyObject *error = errors ? PyObject_CallMethod(errors, "error_of", "iN", (int)status, decode(text)) : NULL;

	Py_XDECREF(errors);
	return error;
}

PyObject *
result_raise(enum slipring_status status, const char *text)
{
	PyObject *error = new_error(status, text);

	if (error)
		PyErr_SetObject((PyObject *)Py_TYPE(error), error);
	Py_XDECREF(error);
	return NULL;
}

static PyObject *
value_of(const struct slipring_result *result)
{
	return PyBytes_FromStringAndSize(result->value, (Py_ssize_t)result->value_len);
}

static PyObject *
number_of(const struct call *call, size_t index)
{
	const uint64_t number = call->batch.results[index].number;

	return call->requests[index].op == SLIPRING_OP_INCRBY ? PyLong_FromLongLong((int64_t)number) :
	    PyLong_FromUnsignedLongLong(number);
}

static PyObject *
record_of(const struct call *call, size_t index)
{
	const struct slipring_result *result = &call->batch.results[index];

	return PyObject_CallFunction(call->extra, "iNKNInK", (int)result->status, value_of(result),
	    (unsigned long long)result->version, number_of(call, index), (unsigned)result->flags,
	    (Py_ssize_t)result->total_len, (unsigned long long)result->ttl_ms);
}

static PyObject *
records_of(const struct call *call)
{
	PyObject *records = PyList_New(0);

	for (size_t i = 0; records && i < call->batch.count; i++) {
		PyObject *record = record_of(call, i);

		if (!record || PyList_Append(records, record) < 0)
			Py_CLEAR(records);
		Py_XDECREF(record);
	}
	return records;
}

static PyObject *
topology_of(const struct call *call)
{
	struct slipring_topology topology;
	PyObject *ports;

	memcpy(&topology, call->batch.results->value, sizeof topology);
	ports = PyTuple_New(topology.worker_count);
	for (uint32_t i = 0; ports && i < topology.worker_count; i++) {
		PyObject *port = PyLong_FromLong(topology.ports[i]);

		if (!port || PyTuple_SetItem(ports, i, port) < 0)
			Py_CLEAR(ports);
	}
	return PyObject_CallFunction(call->extra, "IIN", topology.epoch, topology.slot_count, ports);
}

PyObject *
result_of_node(const struct slipring_node *node)
{
	return Py_BuildValue("NiKiiiIdII", decode(node->host), node->port, (unsigned long long)node->id, node->index,
	    node->worker_count, node->state, node->slots, node->rtt_us / 1e6, node->failures, node->in_flight);
}

static PyObject *
owner_of(const struct call *call)
{
	struct slipring_node node;
	PyObject *fields, *owner;

	memcpy(&node, call->batch.results->value, sizeof node);
	fields = result_of_node(&node);
	owner = fields ? PyObject_CallObject(call->extra, fields) : NULL;
	Py_XDECREF(fields);
	return owner;
}

/* {key: value} of the keys that were found, or {key: error} of those that have failed. */
static PyObject *
by_key(const struct call *call, bool of_failures)
{
	PyObject *all = PyDict_New();

	for (size_t i = 0; all && i < call->batch.count; i++) {
		const struct slipring_result *result = &call->batch.results[i];
		PyObject *key, *one;

		if (result->status == SLIPRING_NOT_FOUND || (result->status != SLIPRING_OK) != of_failures)
			continue;
		one = of_failures ? new_error(result->status, result->value) : value_of(result);
		key = one ? PyList_GetItem(call->keys, (Py_ssize_t)i) : NULL;
		if (!key || PyDict_SetItem(all, key, one) < 0)
			Py_CLEAR(all);
		Py_XDECREF(one);
	}
	return all;
}

static PyObject *
outcome_of_keys(const struct call *call)
{
	PyObject *found = call->shape == SHAPE_FOUND ? by_key(call, false) : native_hold(Py_None);

	if (!found || call->batch.failures == 0)
		return found;
	return PyObject_CallFunction(call->extra, "ONN", call->keys, by_key(call, true), found);
}

static PyObject *
failure_of_one(const struct call *call)
{
	const struct slipring_result *result = call->batch.results;
	char text[64] = "";

	if (result->status != SLIPRING_NOT_FOUND)
		return result_raise(result->status, result->value);
	if (call->shape == SHAPE_VALUE)
		return native_hold(call->extra);
	if (call->shape == SHAPE_NODE)
		snprintf(text, sizeof text, "the key has no owner of rank %u", (unsigned)call->requests->delta);
	return result_raise(SLIPRING_NOT_FOUND, text);
}

PyObject *
result_of_call(PyObject *self, PyObject *Py_UNUSED(unused))
{
	const struct call *call = (struct call *)self;
	const struct slipring_result *result = call->batch.results;

	if (!result)
		return result_raise(SLIPRING_CANCELLED, "");
	if (call->shape <= SHAPE_NODE && result->status != SLIPRING_OK)
		return failure_of_one(call);
	switch (call->shape) {
	case SHAPE_VALUE:
		return value_of(result);
	case SHAPE_VERSION:
		return PyLong_FromUnsignedLongLong(result->version);
	case SHAPE_NUMBER:
		return number_of(call, 0);
	case SHAPE_RECORD:
		return record_of(call, 0);
	case SHAPE_TOPOLOGY:
		return topology_of(call);
	case SHAPE_NODE:
		return owner_of(call);
	case SHAPE_FOUND:
	case SHAPE_STORED:
		return outcome_of_keys(call);
	case SHAPE_RECORDS:
		return records_of(call);
	case SHAPE_NOTHING:
		break;
	}
	return native_hold(Py_None);
}
