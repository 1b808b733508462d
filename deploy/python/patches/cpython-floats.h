/* A second, small loop of the interpreter, for arithmetic on floats in variables and lists. ceval.c includes it.
 *
 * Engines keep the variables of the large loop in memory; this one calls nothing, so they stay in registers. Whatever
 * could fail, free an object or run Python code is left to the large loop, before the instruction has changed anything.
 * The second half of a superinstruction is an instruction too, so the loop may also stop between the two. */

#define NEED(condition) if (!(condition)) goto stop
#define OFTEN(opcode, label) if (_Py_OPCODE(*next) == (opcode)) goto label /* spares the switch */
#define ARG _Py_OPARG(*next)
#define VALUE(number) ((PyFloatObject *)(number))->ob_fval

#define CAN_RELEASE(object) (PyFloat_CheckExact(object) || Py_REFCNT(object) > 1)
#define RELEASE(object) \
	if (--(object)->ob_refcnt == 0) { \
		Py_SET_TYPE(object, (PyTypeObject *)unused); \
		unused = (object), count++; \
	}

/* stack[3] is the top: offsets in WebAssembly are never negative. */
#define LOAD(object) { \
	PyObject *value = (object); \
	NEED(value); \
	stack[4] = Py_NewRef(value); \
	stack++, next++; \
}
#define LOAD_LOCAL() LOAD(locals[ARG])
#define LOAD_CONSTANT() LOAD(constants[ARG])

#define STORE_LOCAL() { \
	PyObject **place = &locals[ARG], *old = *place; \
	if (old != NULL) { \
		NEED(CAN_RELEASE(old)); \
		RELEASE(old); \
	} \
	*place = stack[3]; \
	stack--, next++; \
}

#define ARITHMETIC(operator, defined) { \
	PyObject *right = stack[3], *left = stack[2]; \
	NEED(PyFloat_CheckExact(left) && PyFloat_CheckExact(right) && (defined)); \
	double value = VALUE(left) operator VALUE(right); \
	if (Py_REFCNT(left) == 1) { \
		VALUE(left) = value; \
	} else { \
		PyObject *result = unused; \
		NEED(result); \
		VALUE(result) = value; \
		unused = (PyObject *)Py_TYPE(result), count--; \
		Py_SET_TYPE(result, &PyFloat_Type); \
		Py_SET_REFCNT(result, 1); \
		stack[2] = result; \
		left->ob_refcnt--; \
	} \
	RELEASE(right); \
	stack--, next += 1 + INLINE_CACHE_ENTRIES_BINARY_OP; \
}

/* Declares item, the place of list[index]. */
#define FIND_ITEM(list, index) \
	NEED(PyList_CheckExact(list) && PyLong_CheckExact(index)); \
	size_t at = ((PyLongObject *)(index))->ob_digit[0]; \
	NEED((size_t)Py_SIZE(index) <= 1 && at < (size_t)Py_SIZE(list)); \
	PyObject **item = &PyList_GET_ITEM(list, at)

/* Where two loads are followed by a subscript, list and index need not go to the stack. */
#define LOAD_PAIR(second) \
	if (_Py_OPCODE(next[2]) == BINARY_SUBSCR_LIST_INT) { \
		PyObject *list = locals[ARG], *index = (second)[_Py_OPARG(next[1])]; \
		NEED(list && index); \
		FIND_ITEM(list, index); \
		stack[4] = Py_NewRef(*item); \
		stack++, next += 3 + INLINE_CACHE_ENTRIES_BINARY_SUBSCR; \
		continue; \
	} \
	PROBE(stack, 24); \
	LOAD_LOCAL(); \
	LOAD((second)[ARG])

/* Runs from next on. Returns where it stopped, and the stack pointer in the upper half. */
static Py_NO_INLINE uint64_t run_floats(_PyInterpreterFrame *frame, _Py_CODEUNIT *next, PyObject **stack_pointer)
{
	struct _Py_float_state *floats = &_PyInterpreterState_GET()->float_state;
	PyObject *unused = (PyObject *)floats->free_list;
	int count = floats->numfree;
	PyObject **locals = frame->localsplus, **constants = _PyTuple_ITEMS(frame->f_code->co_consts), **stack = stack_pointer - 4;
	for (;;) {
		PROBE(next, 12);
		switch (_Py_OPCODE(*next)) {
		case LOAD_FAST: LOAD_LOCAL(); OFTEN(BINARY_OP_MULTIPLY_FLOAT, multiply); continue;
		case LOAD_CONST: LOAD_CONSTANT(); OFTEN(BINARY_SUBSCR_LIST_INT, load_item); continue;
		case LOAD_FAST__LOAD_FAST: LOAD_PAIR(locals); OFTEN(BINARY_OP_MULTIPLY_FLOAT, multiply); continue;
		case LOAD_FAST__LOAD_CONST: LOAD_PAIR(constants); continue;
		case LOAD_CONST__LOAD_FAST: LOAD_CONSTANT(); LOAD_LOCAL(); continue;
		case STORE_FAST: STORE_LOCAL(); continue;
		case STORE_FAST__LOAD_FAST: STORE_LOCAL(); LOAD_LOCAL(); continue;
		case STORE_FAST__STORE_FAST: STORE_LOCAL(); STORE_LOCAL(); continue;
		case BINARY_OP_ADD_FLOAT: add: ARITHMETIC(+, true); continue;
		case BINARY_OP_SUBTRACT_FLOAT: ARITHMETIC(-, true); continue;
		case BINARY_OP_MULTIPLY_FLOAT: multiply: ARITHMETIC(*, true); OFTEN(BINARY_OP_ADD_FLOAT, add); continue;
		case BINARY_OP: NEED(ARG == NB_TRUE_DIVIDE); ARITHMETIC(/, VALUE(right) != 0); continue;
		case COPY: /* a[i] += x begins so */
			NEED(ARG == 2 && next[1] == next[0]);
			PROBE(stack, 24);
			stack[4] = Py_NewRef(stack[2]), stack[5] = Py_NewRef(stack[3]);
			stack += 2, next += 2;
			OFTEN(BINARY_SUBSCR_LIST_INT, load_item);
			continue;
		case SWAP: { /* and ends so */
			NEED(ARG == 3 && next[1] == _Py_MAKECODEUNIT(SWAP, 2));
			PyObject *top = stack[3];
			stack[3] = stack[2], stack[2] = stack[1], stack[1] = top;
			next += 2;
			OFTEN(STORE_SUBSCR_LIST_INT, store_item);
			continue;
		}
		case BINARY_SUBSCR_LIST_INT: load_item: {
			PyObject *index = stack[3], *list = stack[2];
			FIND_ITEM(list, index);
			NEED(Py_REFCNT(list) > 1 && Py_REFCNT(index) > 1);
			list->ob_refcnt--, index->ob_refcnt--;
			stack[2] = Py_NewRef(*item);
			stack--, next += 1 + INLINE_CACHE_ENTRIES_BINARY_SUBSCR;
			continue;
		}
		case STORE_SUBSCR_LIST_INT: store_item: {
			PyObject *index = stack[3], *list = stack[2];
			FIND_ITEM(list, index);
			PyObject *old = *item;
			NEED(Py_REFCNT(list) > 1 && Py_REFCNT(index) > 1 && PyFloat_CheckExact(old));
			list->ob_refcnt--, index->ob_refcnt--;
			*item = stack[1];
			RELEASE(old);
			stack -= 3, next += 1 + INLINE_CACHE_ENTRIES_STORE_SUBSCR;
			continue;
		}
		default: goto stop;
		}
	}
stop:
	floats->free_list = (PyFloatObject *)unused;
	floats->numfree = count;
	return (uint64_t)(uintptr_t)(stack + 4) << 32 | (uintptr_t)next;
}

#define RUN_FLOATS() do { \
	uint64_t stopped = run_floats(frame, next_instr, stack_pointer); \
	next_instr = (_Py_CODEUNIT *)(uintptr_t)stopped; \
	stack_pointer = (PyObject **)(uintptr_t)(stopped >> 32); \
} while (0)
