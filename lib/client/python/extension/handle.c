/* A handle of the library as an object. Only open() and run() wait, and only they release the GIL. */
#include "client/python/extension/native.h"

struct handle {
	PyObject head;
	struct slipring *cache; /* NULL: closed */
	PyTypeObject *call_type;
	bool is_waiting;        /* a thread is in run(); in a child of fork(), that may be so for ever */
	struct call *calls;     /* submitted, and not yet returned by poll() */
	struct slipring_counters counters; /* when they could last be read */
	struct slipring_cluster cluster;
};

static PyObject *
raise_error(const struct handle *handle, enum slipring_status status)
{
	return result_raise(status, slipring_error(handle->cache));
}

static void
unlist(struct call *call)
{
	*call->place = call->next;
	if (call->next)
		call->next->place = call->place;
	call->place = NULL;
}

/* A handle that a thread waits in is half changed, so it stays as it is. */
static void
close_cache(struct handle *handle)
{
	if (handle->is_waiting)
		return;
	slipring_close(handle->cache);
	handle->cache = NULL;
	while (handle->calls) {
		struct call *call = handle->calls;

		unlist(call);
		Py_DECREF((PyObject *)call);
	}
}

static void
free_handle(PyObject *self)
{
	struct handle *handle = (struct handle *)self;
	PyTypeObject *type = Py_TYPE(self);

	close_cache(handle);
	Py_XDECREF((PyObject *)handle->call_type);
	PyObject_Free(self);
	Py_DECREF(type);
}

/* Takes the library's handle over, also if it fails. */
static PyObject *
wrap(PyTypeObject *type, PyTypeObject *call_type, struct slipring *cache)
{
	struct handle *handle = NULL;

	if (!cache)
		result_raise(SLIPRING_NO_MEMORY, "");
	else if (slipring_ready(cache) != SLIPRING_OK)
		result_raise(slipring_ready(cache), slipring_error(cache));
	else
		handle = (struct handle *)PyType_GenericAlloc(type, 0);
	if (!handle) {
		slipring_close(cache);
		return NULL;
	}
	handle->cache = cache;
	handle->call_type = (PyTypeObject *)native_hold((PyObject *)call_type);
	return (PyObject *)handle;
}

static bool
take_key(struct slipring_options *options, PyObject *key, bool is_sealed)
{
	if (PyBytes_Size(key) == 0)
		return true;
	if (PyBytes_Size(key) != SLIPRING_SHARED_KEY_LEN)
		return result_raise(SLIPRING_BAD_ARGUMENT, "the key has a wrong length");
	memcpy(options->shared_key, PyBytes_AsString(key), sizeof options->shared_key);
	options->authenticate = true;
	if (is_sealed)
		slipring_options_seal(options, options->shared_key);
	return true;
}

/*
 * open(hosts, resolves, port, deadline_us, try_timeout_us, window, spin, seed, hedge, hedge_after, key, sealed)
 * A try_timeout_us of 0 is the default, and an empty key is none.
 */
PyObject *
handle_open(PyObject *module, PyObject *arguments)
{
	const struct module_state *state = PyModule_GetState(module);
	struct slipring_options options;
	int resolves, spins, is_sealed;
	unsigned long long seed;
	struct slipring *cache;
	unsigned try_us;
	const char *hosts;
	PyObject *key;

	slipring_options_init(&options);
	if (!PyArg_ParseTuple(arguments, "spHIIIpKIISp", &hosts, &resolves, &options.port, &options.deadline_us,
	    &try_us, &options.window, &spins, &seed, &options.hedge_percent, &options.hedge_after_percent, &key,
	    &is_sealed) || !take_key(&options, key, is_sealed))
		return NULL;
	if (try_us != 0 || options.deadline_us < options.try_timeout_us)
		options.try_timeout_us = try_us != 0 ? try_us : options.deadline_us;
	options.spin = spins;
	options.seed = seed;
	if (resolves) {
		PyThreadState *thread = PyEval_SaveThread();

		cache = slipring_open(hosts, &options);
		PyEval_RestoreThread(thread);
	} else {
		cache = slipring_start(hosts, &options);
	}
	return wrap(state->handle_type, state->call_type, cache);
}

/* Returns NULL with an exception unless the caller may use the handle. */
static struct handle *
usable(PyObject *self)
{
	struct handle *handle = (struct handle *)self;

	if (handle->cache && !handle->is_waiting)
		return handle;
	PyErr_SetString(PyExc_ValueError, handle->cache ? "the handle is in use" : "the cache is closed");
	return NULL;
}

/* Checks the arguments (call, guarantees), and sets the guarantees: reads + 4 * writes + 16 * durable. */
static struct call *
prepare(PyObject *self, PyObject *const *arguments, Py_ssize_t count)
{
	struct handle *handle = usable(self);
	long chosen;

	if (!handle)
		return NULL;
	chosen = count == 2 && Py_TYPE(arguments[0]) == handle->call_type ? PyLong_AsLong(arguments[1]) : -1;
	if (chosen < 0 || ((struct call *)arguments[0])->is_used) {
		PyErr_SetString(PyExc_TypeError, "a new call and its guarantees are needed");
		return NULL;
	}
	slipring_levels(handle->cache, (enum slipring_level)(chosen % 4), (enum slipring_level)(chosen / 4 % 4));
	slipring_durable(handle->cache, chosen / 16 != 0);
	((struct call *)arguments[0])->is_used = true;
	return (struct call *)arguments[0];
}

/* run(call, guarantees) waits, and returns the call's result. */
static PyObject *
run(PyObject *self, PyObject *const *arguments, Py_ssize_t count)
{
	struct handle *handle = (struct handle *)self;
	struct call *call = prepare(self, arguments, count);
	enum slipring_status status;
	PyThreadState *thread;

	if (!call)
		return NULL;
	handle->is_waiting = true;
	thread = PyEval_SaveThread();
	status = slipring_batch_run(handle->cache, &call->batch);
	PyEval_RestoreThread(thread);
	handle->is_waiting = false;
	return status == SLIPRING_OK ? result_of_call((PyObject *)call, NULL) : raise_error(handle, status);
}

/* submit(call, guarantees): poll() will return the call. */
static PyObject *
submit(PyObject *self, PyObject *const *arguments, Py_ssize_t count)
{
	struct handle *handle = (struct handle *)self;
	struct call *call = prepare(self, arguments, count);
	enum slipring_status status;

	if (!call)
		return NULL;
	status = slipring_batch_submit(handle->cache, &call->batch);
	if (status != SLIPRING_OK)
		return raise_error(handle, status);
	call->next = handle->calls;
	call->place = &handle->calls;
	if (call->next)
		call->next->place = &call->next;
	handle->calls = (struct call *)native_hold((PyObject *)call);
	return native_hold(Py_None);
}

static PyObject *
cancel(PyObject *self, PyObject *call)
{
	struct handle *handle = usable(self);

	if (!handle)
		return NULL;
	if (Py_TYPE(call) == handle->call_type && ((struct call *)call)->place)
		slipring_batch_cancel(handle->cache, &((struct call *)call)->batch);
	return native_hold(Py_None);
}

/* Returns a list of the calls that have ended, and the milliseconds until the next poll, or -1. It never waits. */
static PyObject *
poll_once(PyObject *self, PyObject *Py_UNUSED(unused))
{
	PyObject *ended = PyList_New(0); /* first, because an allocation may run finalizers */
	struct handle *handle = ended ? usable(self) : NULL;
	const struct slipring_batch *batch;
	bool is_listed = true;

	if (!handle) {
		Py_XDECREF(ended);
		return NULL;
	}
	slipring_poll(handle->cache, 0);
	while (is_listed && (batch = slipring_batch_next(handle->cache))) {
		PyObject *call = batch->context;

		unlist(batch->context);
		is_listed = PyList_Append(ended, call) == 0;
		Py_DECREF(call);
	}
	if (is_listed)
		return Py_BuildValue("Ni", ended, slipring_timeout_ms(handle->cache));
	Py_DECREF(ended);
	return NULL;
}

static PyObject *
descriptor(PyObject *self, PyObject *Py_UNUSED(unused))
{
	struct handle *handle = usable(self);
	const int fd = handle ? slipring_fd(handle->cache) : -1;

	if (!handle)
		return NULL;
	return fd < 0 ? raise_error(handle, SLIPRING_UNREACHABLE) : PyLong_FromLong(fd);
}

static PyObject *
copy(PyObject *self, PyObject *Py_UNUSED(unused))
{
	struct handle *handle = usable(self);

	return handle ? wrap(Py_TYPE(self), handle->call_type, slipring_copy(handle->cache)) : NULL;
}

/* False if it is closed, or was opened by the parent of this process. */
static PyObject *
is_ready(PyObject *self, PyObject *Py_UNUSED(unused))
{
	const struct handle *handle = (struct handle *)self;

	return PyBool_FromLong(handle->cache && slipring_ready(handle->cache) == SLIPRING_OK);
}

static PyObject *
close_handle(PyObject *self, PyObject *Py_UNUSED(unused))
{
	close_cache((struct handle *)self);
	return native_hold(Py_None);
}

/* The fields of slipring.Counters and of slipring.Cluster. They are earlier ones while a thread waits in the handle. */
static PyObject *
figures(PyObject *self, PyObject *Py_UNUSED(unused))
{
	typedef unsigned long long wide;
	struct handle *handle = (struct handle *)self;
	const struct slipring_counters *c = &handle->counters;
	const struct slipring_cluster *k = &handle->cluster;

	if (handle->cache && !handle->is_waiting) {
		slipring_counters(handle->cache, &handle->counters);
		slipring_cluster(handle->cache, &handle->cluster);
	}
	return Py_BuildValue("(KKKKKKKI)(IIIIKKKK)", (wide)c->frames_sent, (wide)c->frames_received,
	    (wide)c->operations, (wide)c->retries, (wide)c->challenges, (wide)c->strays, (wide)c->bad_frames, c->rtt_us,
	    k->epoch, k->member_count, k->owner_count, k->lanes, (wide)k->topologies, (wide)k->failovers,
	    (wide)k->hedges, (wide)k->hedge_wins);
}

/* A list with the fields of each node. It is empty while a thread waits in the handle. */
static PyObject *
nodes(PyObject *self, PyObject *Py_UNUSED(unused))
{
	const struct handle *handle = (struct handle *)self;
	const size_t count = handle->cache && !handle->is_waiting ? slipring_nodes(handle->cache, NULL, 0) : 0;
	struct slipring_node *all = PyMem_Malloc(count * sizeof *all);
	PyObject *list;

	if (!all)
		return PyErr_NoMemory();
	if (count > 0)
		slipring_nodes(handle->cache, all, count);
	list = PyList_New(0);
	for (size_t i = 0; list && i < count; i++) {
		PyObject *node = result_of_node(&all[i]);

		if (!node || PyList_Append(list, node) < 0)
			Py_CLEAR(list);
		Py_XDECREF(node);
	}
	PyMem_Free(all);
	return list;
}

static PyMethodDef methods[] = {
	{ "run", (PyCFunction)(void (*)(void))run, METH_FASTCALL, NULL },
	{ "submit", (PyCFunction)(void (*)(void))submit, METH_FASTCALL, NULL },
	{ "cancel", cancel, METH_O, NULL },
	{ "poll", poll_once, METH_NOARGS, NULL },
	{ "fileno", descriptor, METH_NOARGS, NULL },
	{ "copy", copy, METH_NOARGS, NULL },
	{ "is_ready", is_ready, METH_NOARGS, NULL },
	{ "close", close_handle, METH_NOARGS, NULL },
	{ "figures", figures, METH_NOARGS, NULL },
	{ "nodes", nodes, METH_NOARGS, NULL },
	{ NULL, NULL, 0, NULL },
};
static PyType_Slot slots[] = { { Py_tp_dealloc, free_handle }, { Py_tp_methods, methods }, { 0, NULL } };

PyType_Spec handle_spec = { .name = "slipring._native.Handle", .basicsize = sizeof(struct handle),
	.flags = Py_TPFLAGS_DEFAULT, .slots = slots };
