# The compiled modules that freeze.py wrote.
	.section .rodata.library,"",@
	.globl library
library:
	.incbin "library.bin"
	.size library, . - library

# This object is linked first, so this is the lowest address of any variable.
	.section .data.variables,"",@
	.globl variables
	.p2align 6
variables:
	.int8 1
	.size variables, 1
