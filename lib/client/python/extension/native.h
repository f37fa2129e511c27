/*
 * native.h - slipring._native, the part of the Python package that is written in C. It contains the library.
 *
 * Purpose: a Call holds the requests of one method, and turns their results into Python's objects. A Handle runs calls:
 *   it either waits for one without the GIL, or takes many for an event loop. The package checks the ranges of numbers.
 * Threads: any that holds the GIL. Memory: Python's; each interpreter has its own types.
 * Invariants: 1. Only the stable ABI of Python 3.8 is used, so one build serves all later versions.
 *   2. A call owns all that its batch points to, and a handle owns each call that the library knows.
 */
#ifndef CLIENT_PYTHON_NATIVE_H
#define CLIENT_PYTHON_NATIVE_H

#include <patchlevel.h>
#include <pyconfig.h>

/* Before 3.10, the limited headers hide METH_FASTCALL and PyUnicode_AsUTF8AndSize, although the ABI has them. */
#if PY_VERSION_HEX >= 0x030A0000 && !defined(Py_GIL_DISABLED) && !defined(PYPY_VERSION)
#define Py_LIMITED_API 0x030A0000
#endif
#include <Python.h>

#include "client/slipring.h"

/* What a call returns. `extra` is an argument of the call. _library.py has the same numbers. */
enum shape {
	SHAPE_VALUE,    /* bytes, or `extra` for a missing key */
	SHAPE_VERSION,
	SHAPE_NUMBER,
	SHAPE_NOTHING,
	SHAPE_RECORD,   /* extra(status, value, version, number, flags, size, ttl_ms) */
	SHAPE_TOPOLOGY, /* extra(epoch, slot_count, ports) */
	SHAPE_NODE,     /* extra(*the fields of slipring.Node) */
	SHAPE_FOUND,    /* {key: value}; after failures extra(keys, {key: error}, {key: value}), which raises */
	SHAPE_STORED,   /* None; failures as above */
	SHAPE_RECORDS,  /* a list of records, also for failures */
};

struct call {
	PyVarObject head;
	struct slipring_batch batch;
	enum shape shape;
	bool is_used;
	PyObject *extra;
	PyObject *keys;             /* SHAPE_FOUND, SHAPE_STORED: a list of them as they were given */
	struct call *next, **place; /* in its handle's list, and the pointer to it there */
	/* Behind the requests stand the objects that hold their keys and values, two for each. */
	struct slipring_request requests[];
};

struct module_state {
	PyTypeObject *call_type, *handle_type;
};

/* Returns a new reference to the same object. */
static inline PyObject *
native_hold(PyObject *object)
{
	Py_INCREF(object);
	return object;
}

/* call.c */
extern PyType_Spec call_spec;
PyObject *call_one(PyObject *module, PyObject *const *arguments, Py_ssize_t count);
PyObject *call_each(PyObject *module, PyObject *arguments);
PyObject *call_many(PyObject *module, PyObject *arguments);

/* result.c */
PyObject *result_of_call(PyObject *self, PyObject *Py_UNUSED(unused));
/* The fields of slipring.Node. */
PyObject *result_of_node(const struct slipring_node *node);
/* Sets the exception of a status, and returns NULL. With an empty text it has the status's own. */
PyObject *result_raise(enum slipring_status status, const char *text);

/* handle.c */
extern PyType_Spec handle_spec;
PyObject *handle_open(PyObject *module, PyObject *arguments);

#endif
