// A cache has the cells of one head after those of another, laid out so that neighbouring threads read neighbouring quads.
layout(constant_id = 1) const uint SIZE = 128; // of a head
const uint PARTS = SIZE / 16, BLOCK = 64;

// A key has PARTS quads of high levels, and then as many of low ones.
uint key_quad(uint cell, uint quad) { return (cell / BLOCK * 2 * PARTS + quad) * BLOCK + cell % BLOCK; }

// A quad of values has one component of 16 cells.
uint value_quad(uint cell, uint component) { return cell / 16 * SIZE + component; }
