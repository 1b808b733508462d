/* clang turns setjmp and longjmp into exceptions, with the help of jump.c. It knows them only by these two names. */
#ifndef SHEAF_SETJMP_H
#define SHEAF_SETJMP_H

#ifdef __cplusplus
extern "C" {
#endif

typedef struct __jmp_buf_tag {
	void *__invocation; /* of the function that called setjmp */
	int __label;        /* which of its calls of setjmp */
} jmp_buf[1], sigjmp_buf[1];

__attribute__((__returns_twice__)) int setjmp(jmp_buf);
__attribute__((__noreturn__)) void longjmp(jmp_buf, int);

#define setjmp setjmp
#define _setjmp setjmp
#define _longjmp longjmp
#define sigsetjmp(place, save_mask) ((void)(save_mask), setjmp(place))
#define siglongjmp longjmp

#ifdef __cplusplus
}
#endif
#endif
