package cpython

import "testing"

const drawing = "def draw(\n  x,\n):\n  '''if'''\n\n  import pylab\n"

var importsPylab = map[string]bool{
	drawing:                                false,
	drawing + "draw(1)":                    true,
	drawing + "pool.map(draw, [1])":        true,
	drawing + "for i in x:\n\tdraw(i)":     true,
	drawing + "if wanted:\n  draw(1)":      false,
	drawing + "wanted and draw(1)":         false,
	drawing + "commands = {'draw': draw}":  false,
	drawing + "try: draw(1)\nexcept: pass": false,

	drawing + "def main():\n  return draw(1)\nif __name__ == '__main__': main()": true,
	drawing + "def main():\n  if quiet: return\n  draw(1)\nmain()":               false,
	"if __name__ == '__main__':\r\n  from pylab import *":                        true,
	"class A:\n  def __init__(self):\n    import pylab\nA()":                     true,
	drawing + "np.draw(1)":    false,
	"draw(1)":                 false,
	"from lib import draw":    false,
	"import lib\nlib.draw(1)": true,
}

func TestPlainImports(t *testing.T) {
	for source, want := range importsPylab {
		s := Script{Name: "main.py", Files: Files{"main.py": []byte(source), "lib.py": []byte(drawing + "if __name__ == '__main__': draw(1)")}}
		if s.plainImports()["pylab"] != want {
			t.Errorf("want %v for:\n%s", want, source)
		}
	}
}

func FuzzPlainImports(f *testing.F) {
	for source := range importsPylab {
		f.Add([]byte(source))
	}
	f.Fuzz(func(_ *testing.T, source []byte) {
		(&Script{Name: "a.py", Files: Files{"a.py": source}}).plainImports()
	})
}
