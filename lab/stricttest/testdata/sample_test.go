package sample

import "testing"

func TestPasses(t *testing.T) { t.Run("inner", func(*testing.T) {}) }

func TestFails(t *testing.T) { t.Error("the reason for the failure") }

func TestOptional(t *testing.T) { t.Skip("run it with -args -long") }

func TestLacksATool(t *testing.T) { t.Skip("there is no objdump") }
