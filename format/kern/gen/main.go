// Command gen writes the SIMD kernels of the packages kern and packed from one template, once for each tier. It is run
// by go generate in format/kern; a test of that package checks that the generated files are current.
package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"go/format"
	"log"
	"os"
	"path"
	"path/filepath"
	"strings"
	"text/template"
)

//go:embed kernels.tmpl
var text string

// tier is a SIMD instruction set (AVX2 or AVX-512), with its register size and its names in generated code.
type tier struct {
	Name   string // used in file names and comments
	Suffix string // function name suffix: z for ZMM, y for YMM registers
	Bytes  int    // size of a register
	Funnel bool   // AVX-512: funnel shifts, compares into mask registers, compress
}

var tiers = []tier{
	{"avx512", "z", 64, true},
	{"avx2", "y", 32, false},
}

func main() {
	dir := "."
	if len(os.Args) > 1 {
		dir = os.Args[1]
	}
	if err := generate(dir); err != nil {
		log.Fatal(err)
	}
}

// generate writes the SIMD kernel source files for every instruction set into dir.
func generate(dir string) error {
	t, err := template.New("kernels").Funcs(functions).Parse(text)
	if err != nil {
		return err
	}
	for _, tier := range tiers {
		for _, name := range []string{"packed/packed", "vector"} {
			var b bytes.Buffer
			if err := t.ExecuteTemplate(&b, path.Base(name), tier); err != nil {
				return err
			}
			file := filepath.Join(dir, fmt.Sprintf("%s_%s_amd64.go", name, tier.Name))
			if err := writeSource(file, b.Bytes()); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeSource formats src and writes it. Invalid source is written unformatted, for debugging.
func writeSource(file string, src []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
		return err
	}
	formatted, err := format.Source(src)
	if err != nil {
		os.WriteFile(file, src, 0o666)
		return fmt.Errorf("%s: %w", file, err)
	}
	return os.WriteFile(file, formatted, 0o666)
}

// functions are the helper functions available to the template.
var functions = template.FuncMap{
	"dict":  dict,
	"list":  func(items ...any) []any { return items },
	"mul":   func(a, b int) int { return a * b },
	"div":   func(a, b int) int { return a / b },
	"sub":   func(a, b int) int { return a - b },
	"lower": func(kind string) string { return lower[kind] },
	"method": func(op string) string {
		return map[string]string{"Eq": "Equal", "Lt": "Less", "Le": "LessEqual"}[op]
	},
}

// dict makes a map of alternating keys and values, to hand several values to
// a template.
func dict(pairs ...any) map[string]any {
	m := map[string]any{}
	for i := 0; i < len(pairs); i += 2 {
		m[pairs[i].(string)] = pairs[i+1]
	}
	return m
}

// Feature returns the instruction set's name, such as AVX2, as used in exported function names.
func (t tier) Feature() string { return strings.ToUpper(t.Name) }

// Words returns the integer sizes in bits for which bit-packing kernels are generated.
func (tier) Words() []int { return []int{8, 16, 32, 64} }

// Kernels returns one kernel for each packed bit width, for words of the given size.
func (t tier) Kernels(bits int) []packedKernel {
	var ks []packedKernel
	for w := 1; w <= bits; w++ {
		ks = append(ks, packedKernel{t, bits, w})
	}
	return ks
}

// ALPKernels returns the ALP float decoding kernels to generate: one for each bit width that fits a float64 mantissa,
// with room for the base.
func (t tier) ALPKernels() []packedKernel { return t.Kernels(64)[:51] }

// Lanes returns how many values of the given bit size fit in a register.
func (t tier) Lanes(bits int) int { return t.Bytes * 8 / bits }

// Vec returns the name of the SIMD register type for a kind (Int, Uint, Float) and bit size.
func (t tier) Vec(kind string, bits int) string {
	return fmt.Sprintf("%s%dx%d", kind, bits, t.Lanes(bits))
}

// Array returns the array type from which a SIMD register of the given kind and bit size is loaded.
func (t tier) Array(kind string, bits int) string {
	return fmt.Sprintf("[%d]%s%d", t.Lanes(bits), kind, bits)
}

// Load returns Go source that loads a SIMD register from byte offset at of p.
func (t tier) Load(kind string, bits int, p, at string) string {
	array := t.Array(lower[kind], bits)
	return fmt.Sprintf("archsimd.Load%s((*%s)(unsafe.Add(%s, %s)))", t.Vec(kind, bits), array, p, at)
}

// Ptr returns Go source for a SIMD register's store address at byte offset at of p.
func (t tier) Ptr(kind string, bits int, p, at string) string {
	return fmt.Sprintf("(*%s)(unsafe.Add(%s, %s))", t.Array(lower[kind], bits), p, at)
}

var lower = map[string]string{"Int": "int", "Uint": "uint", "Float": "float"}

// Broadcast returns Go source that fills every lane of a SIMD register with x.
func (t tier) Broadcast(kind string, bits int, x string) string {
	return fmt.Sprintf("archsimd.Broadcast%s(%s)", t.Vec(kind, bits), x)
}

// Select returns Go source that keeps the SIMD lanes of x selected by the mask at m, and zeroes the other lanes.
func (t tier) Select(kind string, bits int, x, m, at string) string {
	word := fmt.Sprintf("*(*uint%d)(unsafe.Add(%s, %s))", max(t.Lanes(bits), 8), m, at)
	if t.Funnel {
		return fmt.Sprintf("%s.Masked(archsimd.Mask%dx%dFromBits(%s))", x, bits, t.Lanes(bits), word)
	}
	return fmt.Sprintf("%s.And(lanes%d(%s)%s)", x, bits, word, t.as(kind, bits))
}

func (t tier) as(kind string, bits int) string {
	if kind == "Int" {
		return ""
	}
	return ".As" + t.Vec(kind, bits) + "()"
}

// Types returns the integer and float types for which comparison kernels are generated.
func (tier) Types() []numberType {
	var all []numberType
	kinds := []struct{ vec, name string }{{"Uint", "unsigned"}, {"Int", "signed"}, {"Float", "floating"}}
	for _, kind := range kinds {
		for size, bits := range []int{8, 16, 32, 64} {
			switch {
			case size == 0 && kind.vec != "Float":
				all = append(all, numberType{kind.vec, bits, kind.name})
			case kind.vec != "Float" || bits >= 32:
				all = append(all, numberType{kind.vec, bits, fmt.Sprintf("%s | %d", kind.name, size)})
			}
		}
	}
	return all
}

// numberType describes an integer or float type for the kernel template; Name is its kind constant in package kern.
type numberType struct {
	Kind string
	Bits int
	Name string
}
