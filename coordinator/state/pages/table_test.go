package pages

import "testing"

func TestTableThatStartsSmall(t *testing.T) {
	var copies Copies
	var table Table[uint64, int]
	table.Follow(&copies)
	table.StartSmall()
	for i := range 2*Size + 1 {
		copies.Begin()
		frozen := Freeze(&table)
		Append(&table, i)
		*table.Edit(0) = -i
		if i > 0 && *frozen.At(0) != 1-i {
			t.Fatalf("the copy frozen at %d records sees a later change", i)
		}
		copies.Release()
		if room := len(table.pages[0].records); room > 2*(i+1) {
			t.Fatalf("%d records take the memory of %d", i+1, room)
		}
	}
	for i, v := range table.From(1) {
		if *v != int(i) {
			t.Errorf("record %d is %d", i, *v)
		}
	}
}

func TestSmallTableGrowsAfterItWasRead(t *testing.T) {
	var table Table[uint64, int]
	table.Follow(&Copies{})
	table.StartSmall()
	records, err := NextPage(&table, 0, 3, 3)
	if err != nil || cap(records) != 3 {
		t.Fatalf("three records take the memory of %d; error: %v", cap(records), err)
	}
	records[2] = 7
	for i := 3; i < Size+2; i++ {
		Append(&table, i)
	}
	if *table.At(2) != 7 || *table.At(Size - 1) != Size-1 || *table.At(Size + 1) != Size+1 {
		t.Error("records were lost when the page grew")
	}
}
