/* The module's functions and types. Each interpreter gets a module of its own, as those of mod_wsgi need. */
#include "client/python/extension/native.h"

/* describe(status) returns its name and its sentence. */
static PyObject *
describe(PyObject *Py_UNUSED(module), PyObject *arguments)
{
	int status;

	if (!PyArg_ParseTuple(arguments, "i", &status))
		return NULL;
	return Py_BuildValue("ss", slipring_status_name((enum slipring_status)status),
	    slipring_status_text((enum slipring_status)status));
}

static int
make_types(PyObject *module)
{
	struct module_state *state = PyModule_GetState(module);

	state->call_type = (PyTypeObject *)PyType_FromSpec(&call_spec);
	state->handle_type = state->call_type ? (PyTypeObject *)PyType_FromSpec(&handle_spec) : NULL;
	return state->handle_type ? 0 : -1;
}

static void
free_types(void *module)
{
	struct module_state *state = PyModule_GetState(module);

	if (!state)
		return;
	Py_CLEAR(state->call_type);
	Py_CLEAR(state->handle_type);
}

static PyMethodDef functions[] = {
	{ "one", (PyCFunction)(void (*)(void))call_one, METH_FASTCALL, NULL },
	{ "each", call_each, METH_VARARGS, NULL },
	{ "many", call_many, METH_VARARGS, NULL },
	{ "open", handle_open, METH_VARARGS, NULL },
	{ "describe", describe, METH_VARARGS, NULL },
	{ NULL, NULL, 0, NULL },
};
static PyModuleDef_Slot slots[] = { { Py_mod_exec, make_types }, { 0, NULL } };
static PyModuleDef definition = { PyModuleDef_HEAD_INIT, .m_name = "slipring._native",
	.m_size = sizeof(struct module_state), .m_methods = functions, .m_slots = slots, .m_free = free_types };

PyMODINIT_FUNC PyInit__native(void);

PyMODINIT_FUNC
PyInit__native(void)
{
	return PyModuleDef_Init(&definition);
}
