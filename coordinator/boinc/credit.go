package boinc

import "github.com/sheafgrid/sheaf/validation"

// operationsPerCobblestone is BOINC's definition: a day at 10⁹ operations a second earns 200.
const operationsPerCobblestone = 86_400 * 1e9 / 200

// cobblestones is credit in BOINC's unit. One unit of counted work stands for one operation.
func cobblestones(credit int64) float64 {
	return float64(credit) * validation.WorkPerCredit / operationsPerCobblestone
}
