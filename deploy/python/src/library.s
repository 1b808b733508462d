# The compiled modules that freeze.py wrote.
	.section .rodata.library,"",@
	.globl library
library:
	.incbin "library.bin"
	.size library, . - library
