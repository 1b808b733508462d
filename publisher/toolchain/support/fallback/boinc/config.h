/* BOINC's configure script writes a file of this name, and applications include it. */
