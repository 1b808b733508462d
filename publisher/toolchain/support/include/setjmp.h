/* WebAssembly cannot unwind its stack. Most programs jump only to give up, so
 * setjmp returns 0, and longjmp ends the program with a message and exit 61. */
#ifndef SHEAF_SETJMP_H
#define SHEAF_SETJMP_H

#ifdef __cplusplus
extern "C" {
#endif

typedef struct { int unused; } jmp_buf[1], sigjmp_buf[1];

int setjmp(jmp_buf);
int _setjmp(jmp_buf);
int sigsetjmp(sigjmp_buf, int);
__attribute__((__noreturn__)) void longjmp(jmp_buf, int);
__attribute__((__noreturn__)) void _longjmp(jmp_buf, int);
__attribute__((__noreturn__)) void siglongjmp(sigjmp_buf, int);

#ifdef __cplusplus
}
#endif
#endif
