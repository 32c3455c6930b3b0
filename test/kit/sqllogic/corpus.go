package sqllogic

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Sample is SQL from a file of test data.
type Sample struct {
	Position string
	SQL      string // one or more statements
	MayFail  bool   // its record expects an error
}

var variable = regexp.MustCompile(`\$\{\w+\}`)

// Corpus returns the SQL of all scripts (*.slt, *.test) and query lists (*.sql) below some directories. Each variable
// is replaced by 1.
func Corpus(dirs ...string) (all []Sample, _ error) {
	add := func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		var samples []Sample
		switch filepath.Ext(path) {
		case ".slt", ".test":
			samples, err = scriptSamples(path)
		case ".sql":
			samples, err = listSamples(path)
		}
		all = append(all, samples...)
		return err
	}
	for _, dir := range dirs {
		if err := filepath.WalkDir(dir, add); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func scriptSamples(path string) (samples []Sample, _ error) {
	f, err := Read(path)
	if err != nil {
		return nil, err
	}
	for _, r := range f.Records {
		if r.Command != "statement" && r.Command != "query" && r.Command != "let" {
			continue
		}
		for text := range strings.SplitSeq(variable.ReplaceAllString(r.SQL, "1"), ";\n") {
			samples = append(samples, Sample{Position: r.Position, SQL: text, MayFail: r.Has("error")})
		}
	}
	return samples, nil
}

// listSamples reads a file whose statements end with semicolons, or else have one line each. It skips dbt's templates.
func listSamples(path string) (samples []Sample, _ error) {
	content, err := os.ReadFile(path)
	text := strings.ReplaceAll(string(content), "(%d)", "(1)")
	switch {
	case err != nil || strings.Contains(filepath.ToSlash(path), "/testdata/dbt"):
		return nil, err
	case strings.Contains(text, ";\n"):
		for paragraph := range strings.SplitSeq(text, "\n\n") {
			end := strings.LastIndex(paragraph+"\n", ";\n") + 1 // a result may follow
			samples = append(samples, Sample{Position: path, SQL: paragraph[:end]})
		}
		return samples, nil
	}
	for line := range strings.Lines(text) {
		samples = append(samples, Sample{Position: path, SQL: line})
	}
	return samples, nil
}
