package shell

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// candidate is a word that tab completion may offer.
type candidate struct {
	text  string
	kind  string // its group: columns, tables, schemas, functions, keywords, commands
	about string // description of a meta-command
}

// complete returns the partial word before the cursor and its completions. For example, "SELECT cou| FROM orders" gives
// "cou" and country, count( and the keyword COUNT.
func (n names) complete(text string, cursor int) (start string, found []candidate) {
	before := text[:cursor]
	if name, arg := splitCommand(before); name != "" && (name[0] == '\\' || name[0] == '.') {
		if !strings.Contains(before, " ") {
			return name, matching(name, commandNames())
		}
		if name != `\chart` && name != ".chart" {
			return arg, matching(arg, n.tableNames())
		}
		text = strings.Repeat(" ", len(name)) + text[len(name):]
		before = text[:cursor]
	}

	tokens := tokensAt(before)
	if tokens == nil {
		return "", nil
	}
	last := len(tokens) - 1
	start = before[tokens[last].Start():]
	tables := n.tablesOf(statementAt(text, tokens[0].Start()))
	return start, matching(start, n.candidates(tokens[:last], tables, start))
}

// tokensAt tokenizes the last statement in before. The last token is the word at the cursor plus one placeholder
// letter. It returns nil inside a number, a string literal or a comment.
func tokensAt(before string) []syntax.Token {
	const letter = "x"
	all := syntax.Split(before + letter)
	if len(all) == 0 {
		return nil
	}

	tokens := all[len(all)-1].Tokens
	last := tokens[len(tokens)-1]
	if last.End() != len(before)+len(letter) || (last.Kind != syntax.Word && last.Kind != syntax.Quoted) {
		return nil
	}
	if n := len(tokens); n > 1 && tokens[n-2].Kind == syntax.Number && tokens[n-2].End() == last.Start() {
		return nil
	}
	return tokens
}

// statementAt returns the tokens of the statement that begins at byte offset start of text, or nil.
func statementAt(text string, start int) []syntax.Token {
	for _, s := range syntax.Split(text) {
		if s.Start() == start {
			return s.Tokens
		}
	}
	return nil
}

// candidates returns the keywords and names that tab completion offers after a statement's tokens so far.
func (n names) candidates(tokens []syntax.Token, tables []named, start string) []candidate {
	last := len(tokens) - 1
	switch {
	case last < 0:
		return keywords(statementWords, start)
	case last > 0 && tokens[last].IsSymbol("."):
		return n.within(tokens[last-1].Name(), tables)
	case wantsTable(tokens):
		return n.tableNames()
	}

	var all []candidate
	for _, t := range tables {
		all = append(all, t.candidates()...)
	}
	if len(tables) == 0 && start != "" {
		for _, t := range n.tables {
			all = append(all, t.candidates()...)
		}
	}
	if start == "" && len(all) > 0 {
		return all
	}

	for _, t := range tables {
		all = append(all, candidate{text: t.alias, kind: "tables"})
	}
	for _, f := range n.functions {
		all = append(all, candidate{text: f + "(", kind: "functions"})
	}
	return append(all, keywords(clauseWords, start)...)
}

// within returns the completions after "name.": the columns of a table or alias, or a schema's tables.
func (n names) within(name string, tables []named) (all []candidate) {
	for _, t := range tables {
		if ident.Equal(t.alias, name) {
			all = append(all, t.candidates()...)
		}
	}
	for _, t := range n.tables {
		if in, rest := schemaOf(t.name); ident.Equal(in, name) {
			all = append(all, candidate{text: expr.Col(rest).String(), kind: "tables"})
		}
	}
	return all
}

func (t table) candidates() (all []candidate) {
	for _, c := range t.columns {
		all = append(all, candidate{text: expr.Col(c).String(), kind: "columns"})
	}
	return all
}

func (n names) tableNames() (all []candidate) {
	for _, t := range n.tables {
		in, name := wire.SplitName(t.name)
		text := expr.Col(name).String()
		if in != "" {
			text = expr.Col(in).String() + "." + text
		}
		all = append(all, candidate{text: text, kind: "tables"})
	}
	return all
}

// tableWords are the keywords that precede a table name.
var tableWords = []string{"FROM", "JOIN", "INTO", "TABLE", "VIEW", "UPDATE", "DESCRIBE", "SUMMARIZE", "OPTIMIZE"}

// wantsTable reports whether a table name is expected after the tokens, as after FROM or a comma in the FROM list.
func wantsTable(tokens []syntax.Token) bool {
	last := tokens[len(tokens)-1]
	if isOneOf(last, tableWords) || (last.Is("EXISTS") && len(tokens) > 1 && tokens[len(tokens)-2].Is("IF")) {
		return true
	}
	if !last.IsSymbol(",") {
		return false
	}

	depth := 0
	for _, t := range slices.Backward(tokens) {
		switch {
		case t.IsSymbol(")"):
			depth++
		case t.IsSymbol("("):
			depth--
		case depth == 0 && isOneOf(t, clauseWords) && !t.Is("AS"):
			return t.Is("FROM")
		}
		if depth < 0 {
			return false
		}
	}
	return false
}

func isOneOf(t syntax.Token, words []string) bool {
	return t.Kind == syntax.Word && slices.Contains(words, strings.ToUpper(t.Text))
}

// named is a table with its name or alias in a statement.
type named struct {
	table
	alias string
}

// tablesOf returns the tables that a statement names.
func (n names) tablesOf(tokens []syntax.Token) (all []named) {
	for i := range tokens {
		if i == 0 || (!isOneOf(tokens[i-1], tableWords) && !(tokens[i-1].IsSymbol(",") && wantsTable(tokens[:i]))) {
			continue
		}

		name := tokens[i].Name()
		next := i + 1
		if next+1 < len(tokens) && tokens[next].IsSymbol(".") {
			name = naming.JoinName(name, tokens[next+1].Name())
			next += 2
		}
		at := slices.IndexFunc(n.tables, func(t table) bool { return ident.Equal(t.name, name) })
		if at < 0 {
			continue
		}

		_, alias := wire.SplitName(name)
		if next < len(tokens) && tokens[next].Is("AS") {
			next++
		}
		if next < len(tokens) && tokens[next].Name() != "" && !isOneOf(tokens[next], clauseWords) {
			alias = tokens[next].Name()
		}
		all = append(all, named{n.tables[at], alias})
	}
	return all
}

// matching returns the candidates that begin with start, ignoring case.
func matching(start string, all []candidate) (found []candidate) {
	seen := map[string]bool{}
	for _, c := range all {
		fits := len(c.text) >= len(start) && strings.EqualFold(c.text[:len(start)], start)
		if fits && !seen[c.text] {
			seen[c.text] = true
			found = append(found, c)
		}
	}
	return found
}

func commandNames() (all []candidate) {
	for _, c := range commands() {
		for _, name := range c.names {
			all = append(all, candidate{name, "commands", c.help})
		}
	}
	return all
}
