package main

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const rulesFile = "test/figures/rules.txt"

//go:embed rules.txt
var rulesText string

// rules is the parsed content of rules.txt.
type rules struct {
	retired  []rule
	parallel int // how many parallel assignments may remain
}

// A rule bans a word and names its standard replacement.
type rule struct {
	words    []string // the lower-case words of the old name: giveUp is "give", "up"
	standard string
	prose    bool     // also in comments, texts and documentation
	in       string   // the folder to which the rule is limited, if any
	except   []string // files, folders, names and quotations that are exempt
}

func parseRules(text string) (*rules, error) {
	r := &rules{}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}

		var err error
		if limit, ok := strings.CutPrefix(line, "parallel assignments:"); ok {
			r.parallel, err = strconv.Atoi(strings.TrimSpace(limit))
		} else {
			err = r.retire(strings.Split(line, "|"))
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", rulesFile, i+1, err)
		}
	}
	return r, nil
}

// retire parses a rules.txt line such as `folder: old word (prose) | standard term | where it still holds`.
func (r *rules) retire(columns []string) error {
	if len(columns) < 2 || len(columns) > 3 {
		return fmt.Errorf("want: old word | standard term | where it still holds")
	}

	folder, word, limited := strings.Cut(columns[0], ":")
	if !limited {
		word = folder
		folder = ""
	}
	word, prose := strings.CutSuffix(strings.TrimSpace(word), "(prose)")

	r.retired = append(r.retired, rule{
		words:    splitName(word),
		standard: strings.TrimSpace(columns[1]),
		prose:    prose,
		in:       folder,
		except:   strings.Fields(strings.Join(columns[2:], "")),
	})
	return nil
}

// find returns the rules that an identifier or a line of prose violates.
func (r *rules) find(file, text string, prose bool) []rule {
	words := splitName(text)
	var broken []rule
	for _, rule := range r.retired {
		holds := func(e string) bool { return under(file, e) || text == e || (prose && strings.Contains(text, e)) }
		applies := (rule.prose || !prose) && (rule.in == "" || under(file, rule.in))
		if applies && rule.match(words) && !slices.ContainsFunc(rule.except, holds) {
			broken = append(broken, rule)
		}
	}
	return broken
}

func under(file, folder string) bool {
	return file == folder || strings.HasPrefix(file, folder+"/")
}

// match reports whether words contains the rule's words consecutively; the last may be a plural.
func (r rule) match(words []string) bool {
	old := strings.Join(r.words, " ") + " "
	plural := strings.Join(r.words, " ") + "s "
	text := " " + strings.Join(words, " ") + " "
	return strings.Contains(text, " "+old) || strings.Contains(text, " "+plural)
}
