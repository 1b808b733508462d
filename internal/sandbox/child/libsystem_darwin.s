#include "textflag.h"

// Go code cannot take the address of a dynamic symbol, but it can take that of a jump to one.
TEXT jumpToSandboxInit<>(SB), NOSPLIT, $0-0
	JMP libc_sandbox_init(SB)

GLOBL ·sandboxInitAddress(SB), RODATA, $8
DATA ·sandboxInitAddress(SB)/8, $jumpToSandboxInit<>(SB)

TEXT jumpToProcPidinfo<>(SB), NOSPLIT, $0-0
	JMP libc_proc_pidinfo(SB)

GLOBL ·procPidinfoAddress(SB), RODATA, $8
DATA ·procPidinfoAddress(SB)/8, $jumpToProcPidinfo<>(SB)
