// Package statebench has only a benchmark, which measures how much memory a whole node keeps for forgotten jobs.
package statebench
