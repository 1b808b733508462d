package table

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"
)

func read(t testing.TB, r Reader, stdout string) (row Row) {
	t.Helper()
	if err := r.Read(&row, Result{Stdout: strings.NewReader(stdout)}); err != nil {
		t.Fatal(err)
	}
	return row
}

var printed = []struct {
	stdout, values string
	skipped        int
}{
	{"", `{}`, 0},
	{"0.2500\n", `{"value":0.2500}`, 0},
	{"123456789012345678901234567890", `{"value":123456789012345678901234567890}`, 0},
	{"+1 .5 2. 007 -nan inf 1E-3", `{"value1":1,"value2":0.5,"value3":2.0,"value4":"007","value5":"-nan","value6":"inf","value7":1E-3}`, 0},
	{"no solution\n", `{"value":"no solution"}`, 0},
	{"pi is about 3.14\nbye\n", `{"value":3.14,"text":"pi is about 3.14"}`, 1},
	{"Estimated pi after 1000 samples: 3.14", `{"value":3.14}`, 0},
	{"pi = 3.14 +/- 0.01\nhit: 78.5%\nv: 1 2", `{"pi":3.14,"pi_note":"+/- 0.01","hit":78.5,"hit_note":"%","v":"1 2"}`, 0},
	{"3: 7 -> 0.3\n|", `{"value1":3,"value2":7,"value3":0.3}`, 1},
	{"3 converged early", `{"value1":3,"value2":"converged","value3":"early"}`, 0},
	{"Starting up\nstep 1 of 2\n0.25\ndone in 3 s\n[done]\n", `{"value":0.25}`, 4},
	{"10%\r100%\r\x1b[32m7\x1b[0m\n", `{"value":7}`, 2},
	{"1,,\"a, \"\"b\"\"\"\n", `{"value1":1,"value2":"","value3":"a, \"b\""}`, 0},
	{"\t2\tNew York\n", `{"value1":"","value2":2,"value3":"New York"}`, 0},
	{"0.5\nThe price of all the fuel is $273,494.\n", `{"value":0.5}`, 1},
	{"Simulated 500 paths\nThe total cost is 1,250\n", `{"value":"The total cost is 1,250"}`, 1},
	{"a forest with max depth 5,123.456\n", `{"value1":"a forest with max depth 5","value2":123.456}`, 0},
	{"It ended with a mean of -1,250\n", `{"value":"It ended with a mean of -1,250"}`, 0},
	{"Mean infected count at 30,125.4\n", `{"value1":"Mean infected count at 30","value2":125.4}`, 0},
	{"Route 66,250\n", `{"value1":"Route 66","value2":250}`, 0},
	{"ACGT 12\n", `{"value1":"ACGT","value2":12}`, 0},
	{"\ufeffpeak,final\r\n3,0.5\r\n", `{"peak":3,"final":0.5}`, 0},
	{"name,kind\nash,tree\n", `{"name":"ash","kind":"tree"}`, 0},
	{"x;x\n1;2\n", `{"x":1,"x_2":2}`, 0},
	{"#  t   n\n   1  10\n   2  20\n", `{"t":2,"n":20}`, 1},
	{"t n\n1 10\ntook 3\n", `{"t":1,"n":10}`, 1},
	{"Starting simulation\n1 2\n", `{"value1":1,"value2":2}`, 1},
	{"a=1 b=two c=[1, 2] d=\"x y=z\"", `{"a":1,"b":"two","c":[1,2],"d":"x y=z"}`, 0},
	{"final size: 3, peak day: 4\nat: 12:30:01\nn:5", `{"final size":3,"peak day":4,"at":"12:30:01","n":5}`, 0},
	{"mean energy = -1.5\nok = True\n", `{"mean energy":-1.5,"ok":true}`, 0},
	{"INFO: go\nrunning with seed=3\nResult: x=np.float64(0.5), y=None", `{"x":0.5,"y":null}`, 2},
	{"seed 3: pi=3.14", `{"pi":3.14}`, 0},
	{"step=1 loss=9\nstep=2 loss=8\nloss=7\n", `{"step":2,"loss_1":8,"loss":7}`, 1},
	{"n=5\nResult:\n0.5\n", `{"n":5,"value":0.5}`, 1},
	{"n=5\n" + `{"b": 1.10, "a": {"c": NaN}, "s": "1", "u": "\ud83d\ude00"}`, `{"b":1.10,"a.c":"NaN","s":"1","u":"😀"}`, 1},
	{"{\n  \"a\": [\n    1,\n    2\n  ]\n}\nbye\n", `{"a":[1,2]}`, 1},
	{`{'m': np.float64(0.1), 'v': array([1., 2.], dtype=float32), 3: 'it\'s', 'ok': np.True_}`, `{"m":0.1,"v":[1.0,2.0],"3":"it's","ok":true}`, 0},
	{"(1, 'a b', np.int64(3))", `{"value1":1,"value2":"a b","value3":3}`, 0},
	{"[0.1 0.2\n 0.3]", `{"value1":0.1,"value2":0.2,"value3":0.3}`, 0},
	{"Fit(slope=2, r=0.9)", `{"slope":2,"r":0.9}`, 0},
	{"-0.125D+03 0.577-104 1.5d0 -.250+101", `{"value1":-0.125E+03,"value2":0.577E-104,"value3":1.5E0,"value4":-0.250E+101}`, 0},
	{"e = 0.5D+01 eV", `{"e":0.5E+01,"e_note":"eV"}`, 0},
	{"a=1D23 b=0.5-100 c=0.001-100 d=2024-101", `{"a":"1D23","b":"0.5-100","c":"0.001-100","d":"2024-101"}`, 0},
	{"* Accuracy @ test data: 0.958\n* Your score: 7", `{"* Accuracy @ test data":0.958,"* Your score":7}`, 0},
	{"Error on the first half = 1\nError on the second half = 2 %", `{"Error on the first half":1,"Error on the second half":2,"Error on the second half_note":"%"}`, 0},
	{"Error on the first half: 1", `{"value":1}`, 0},
	{"Number of threads to use: 4\n0.5", `{"value":0.5}`, 1},
	{"sqrt(2)", `{"value":"sqrt(2)"}`, 0},
	{"\x89PNG\x00\x00\n1\n", `{}`, 2},
}

func TestReadsWhatScriptsPrint(t *testing.T) {
	for _, c := range printed {
		if row := read(t, Reader{}, c.stdout); row.Values.encode(true) != c.values || row.Skipped != c.skipped {
			t.Errorf("%q: %s and %d lines skipped, want %s and %d", c.stdout, row.Values.encode(true), row.Skipped, c.values, c.skipped)
		}
	}
}

func TestParametersTellNamesFromValues(t *testing.T) {
	for stdout, want := range map[string]string{
		"method=euler\nmean 0.5 sd 0.1\nn 3\n": `{"method":"euler","mean":0.5,"sd":0.1,"n":3}`,
		"euler 0.5\n":                          `{"value1":"euler","value2":0.5}`,
	} {
		row := Row{Parameters: Named([]string{"method"}, []string{"euler"})}
		if err := (Reader{}).Read(&row, Result{Stdout: strings.NewReader(stdout)}); err != nil || row.Values.encode(true) != want {
			t.Errorf("%q: %s, %v; want %s", stdout, row.Values.encode(true), err, want)
		}
	}
}

func TestReadsAsItIsTold(t *testing.T) {
	for _, c := range []struct {
		reader       Reader
		stdout, want string
	}{
		{Reader{Columns: []string{"a"}}, "1 2", "index,exit,a,value2\n0,0,1,2\n"},
		{Reader{Columns: []string{"n", "factor*"}}, "12 2 2 3", "index,exit,n,factor1,factor2,factor3\n0,0,12,2,2,3\n"},
		{Reader{Stdout: true}, "1\n", "index,exit,value,stdout\n0,0,1,\"1\n\"\n"},
		{Reader{Lines: true}, "n=2\nt,v\n1,5\n2,6\n", "index,exit,n,t,v\n0,0,2,1,5\n0,0,2,2,6\n"},
		{Reader{Lines: true}, "id,at\na,x\nb,\"y, z\"\nc,w\n", "index,exit,id,at\n0,0,a,x\n0,0,b,\"y, z\"\n0,0,c,w\n"},
		{Reader{Lines: true}, "a=1\nb=2\na=3\nb=4\n", "index,exit,a,b\n0,0,1,2\n0,0,3,4\n"},
		{Reader{Pattern: regexp.MustCompile(`(is|was) (?P<pi>\S+)|in (?P<s>\d+)`)}, "go\npi is 3.14\nin 3 s", "index,exit,pi,s\n0,0,3.14,3\n"},
		{Reader{Pattern: regexp.MustCompile(`\d*`)}, "a 1\nb 2\n", "index,exit,value,skipped_lines\n0,0,2,1\n"},
		{Reader{Pattern: regexp.MustCompile(`x(\d)`)}, "none", "index,exit,skipped_lines\n0,0,1\n"},
	} {
		if got := csvOf(t, read(t, c.reader, c.stdout)); got != c.want {
			t.Errorf("%q:\n%swant\n%s", c.stdout, got, c.want)
		}
	}
}

func TestReadsTheEndOfMegabytes(t *testing.T) {
	row := read(t, Reader{}, strings.Repeat(strings.Repeat("x", 999)+"\n", 3000)+"a=1\n")
	if row.Values.encode(true) != `{"a":1}` || row.Skipped != 3000 {
		t.Errorf("%v, %d lines skipped", row.Values, row.Skipped)
	}
	if row = read(t, Reader{}, strings.Repeat("7", maxStdout+1)); len(row.Values) != 0 || row.Skipped != 1 {
		t.Errorf("a part of a number became %d values, %d lines skipped", len(row.Values), row.Skipped)
	}
}

func TestABrokenStreamDecidesNothing(t *testing.T) {
	var row Row
	err := Reader{}.Read(&row, Result{Stdout: iotest.ErrReader(io.ErrUnexpectedEOF)})
	if !errors.Is(err, io.ErrUnexpectedEOF) || row.State != Waiting {
		t.Errorf("%v, %s", err, row.State)
	}
}

func csvOf(t testing.TB, rows ...Row) string {
	t.Helper()
	var b strings.Builder
	if err := (Table{Rows: rows}).Sheet().WriteCSV(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func FuzzRead(f *testing.F) {
	for i, c := range printed {
		f.Add(c.stdout, i%2 == 0)
	}
	f.Fuzz(func(t *testing.T, stdout string, lines bool) {
		row := read(t, Reader{Lines: lines}, stdout)
		if _, err := json.Marshal(row); err != nil {
			t.Fatal(err)
		}
		all, err := csv.NewReader(strings.NewReader(csvOf(t, row))).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		for _, cells := range all {
			for _, c := range cells {
				if strings.IndexAny(c, "=@") == 0 {
					t.Fatalf("%q is a formula", c)
				}
			}
		}
	})
}
