// Package sqllogic reads and rewrites files in the format of sqllogictest. Blank lines separate the records:
//
//	# A comment.
//	skipif postgres # the reason
//	query rowsort user=ana
//	SELECT id, name FROM t
//	----
//	1|Ada
//
// cmd/tarn-sqld/testdata/README.md says what the records of Tarn's scripts mean.
package sqllogic

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

const separator = "----"

// File is a parsed script.
type File struct {
	Path    string
	Records []*Record

	lines []string
}

// Record is a command with its SQL and its expected result.
type Record struct {
	Position string   // file:line
	OnlyIf   []string // the words of the "onlyif" lines before the command
	SkipIf   []string // likewise
	Binds    []string // the rest of each "bind" line before the command
	Command  string
	Args     []string
	SQL      string
	Want     []string // the lines after ----

	header, result, end int // line indexes: of the command, after the SQL, and after the record
}

// Read parses a file.
func Read(path string) (*File, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	f := &File{Path: path, lines: strings.Split(strings.TrimRight(string(text), "\n")+"\n", "\n")}
	r := &Record{}
	for i := 0; i < len(f.lines); i++ {
		line, _, _ := strings.Cut(f.lines[i], "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		switch words[0] {
		case "onlyif":
			r.OnlyIf = append(r.OnlyIf, words[1:]...)
		case "skipif":
			r.SkipIf = append(r.SkipIf, words[1:]...)
		case "bind":
			r.Binds = append(r.Binds, strings.TrimPrefix(f.lines[i], "bind "))
		default:
			r.Command = words[0]
			r.Args = words[1:]
			f.add(r, i)
			i = r.end
			r = &Record{}
		}
	}
	return f, nil
}

// add completes the record whose command is in the given line.
func (f *File) add(r *Record, header int) {
	r.Position = fmt.Sprintf("%s:%d", f.Path, header+1)
	r.header = header
	isBlank := func(line string) bool { return strings.TrimSpace(line) == "" }
	r.end = header + slices.IndexFunc(f.lines[header:], isBlank)
	r.result = r.end
	if i := slices.Index(f.lines[header+1:r.end], separator); i >= 0 {
		r.result = header + 1 + i
		r.Want = slices.Clone(f.lines[r.result+1 : r.end])
	}

	isComment := func(line string) bool { return strings.HasPrefix(line, "#") }
	r.SQL = strings.Join(slices.DeleteFunc(slices.Clone(f.lines[header+1:r.result]), isComment), "\n")
	f.Records = append(f.Records, r)
}

// Write saves the file with the current Args and Want of its records. All other lines stay as they are.
func (f *File) Write() error {
	lines := slices.Clone(f.lines)
	for _, r := range slices.Backward(f.Records) {
		if len(r.Want) > 0 || r.result < r.end {
			lines = slices.Replace(lines, r.result, r.end, append([]string{separator}, r.Want...)...)
		}
		lines[r.header] = strings.Join(append([]string{r.Command}, r.Args...), " ")
		if _, comment, ok := strings.Cut(f.lines[r.header], "#"); ok {
			lines[r.header] += " #" + comment
		}
	}
	return os.WriteFile(f.Path, []byte(strings.Join(lines, "\n")), 0o644)
}

// RunsOn reports whether the record's conditions admit the named way of running it.
func (r *Record) RunsOn(way string) bool {
	isListed := len(r.OnlyIf) == 0 || slices.Contains(r.OnlyIf, way)
	return isListed && !slices.Contains(r.SkipIf, way)
}

// Has reports whether the command has an argument.
func (r *Record) Has(arg string) bool { return slices.Contains(r.Args, arg) }

// Option returns the value of the argument key=value, or "".
func (r *Record) Option(key string) string {
	for _, arg := range r.Args {
		if value, ok := strings.CutPrefix(arg, key+"="); ok {
			return value
		}
	}
	return ""
}
