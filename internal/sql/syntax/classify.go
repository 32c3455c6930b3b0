package syntax

import "iter"

// writes has the verbs of statements that change the lake or control a transaction.
var writes = map[string]bool{
	"ALTER": true, "CREATE": true, "DELETE": true, "DROP": true, "INSERT": true, "MERGE": true, "TRUNCATE": true,
	"UPDATE": true, "COMMENT": true, "RESTORE": true, "UNDROP": true, "GRANT": true, "REVOKE": true, "REFRESH": true,
	"ABORT": true, "BEGIN": true, "COMMIT": true, "END": true, "ROLLBACK": true, "START": true, "OPTIMIZE": true,
	"REVERT": true,
}

// Verb returns the statement's main keyword in upper case: DELETE for WITH x AS (…) DELETE FROM …. It is "" if the
// statement does not start with a keyword.
func (s Statement) Verb() string {
	if !s.Is(0, "with") {
		return s.word(0)
	}
	for i := 1; i < len(s.Tokens); i++ {
		if !s.Tokens[i].IsSymbol("(") {
			continue
		}
		i = s.Closing(i)
		if !s.Is(i+1, "as") && !s.Is(i+1, "using") && !s.isSymbol(i+1, ",") {
			return s.word(i + 1)
		}
	}
	return "WITH"
}

// IsWrite reports whether the statement changes the lake or controls a transaction.
func (s Statement) IsWrite() bool {
	return writes[s.Verb()] || s.CopiedFile() != "" || s.executesTask() || s.SetsConstraints()
}

// SetsConstraints reports whether the statement is SET CONSTRAINTS, and not the assignment of a setting.
func (s Statement) SetsConstraints() bool {
	return s.Is(0, "set", "constraints") && s.Len() > 2 && s.Tokens[2].Kind != Symbol && !s.Is(2, "to")
}

// executesTask reports whether the statement is EXECUTE TASK name, and not the execution of a prepared statement.
func (s Statement) executesTask() bool {
	return s.Is(0, "execute", "task") && s.Len() > 2 && s.Tokens[2].Kind != Symbol
}

// CopiedFile returns the path or URL in COPY … {FROM | TO} '…'. It is "" for STDIN, STDOUT and other statements.
func (s Statement) CopiedFile() string {
	for i := 1; s.Is(0, "copy") && i+1 < len(s.Tokens); i = s.Closing(i) + 1 {
		if (s.Is(i, "from") || s.Is(i, "to")) && s.Tokens[i+1].Kind == Text {
			return s.Tokens[i+1].Value()
		}
	}
	return ""
}

var queryWords = WordSet(`
	DESC DESCRIBE FROM PIVOT PIVOT_LONGER PIVOT_WIDER SELECT SHOW SUMMARIZE TABLE UNPIVOT VALUES WITH`)

// IsQuery reports whether the statement starts like a query, or like the EXPLAIN of one.
func (s Statement) IsQuery() bool {
	i := 0
	for s.isSymbol(i, "(") {
		i++
	}
	return !s.IsWrite() && (queryWords[s.word(i)] || s.Is(i, "explain"))
}

// ReturnsRows reports whether the result has rows, and not an affected row count: the statement only reads, or has
// RETURNING.
func (s Statement) ReturnsRows() bool {
	for i := range s.Tokens {
		if s.Is(i, "returning") && !s.isSymbol(i-1, ".") && !s.Is(i-1, "as") {
			return true
		}
	}
	return !s.IsWrite()
}

// Parameters returns the highest parameter number: 2 for $2.
func (s Statement) Parameters() int {
	most := 0
	for _, t := range s.Tokens {
		most = max(most, t.Index())
	}
	return most
}

// ParameterUses yields the number of each parameter, in the order of the text.
func (s Statement) ParameterUses() iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, t := range s.Tokens {
			if n := t.Index(); n > 0 && !yield(n) {
				return
			}
		}
	}
}

// Closing returns the index of the bracket that closes the bracket at index i, or len(s.Tokens) if there is none.
func (s Statement) Closing(i int) int {
	for depth := 0; i < len(s.Tokens); i++ {
		depth += s.Tokens[i].Nesting()
		if depth == 0 {
			break
		}
	}
	return i
}

// Nesting returns 1 for an opening bracket, -1 for a closing bracket, and 0 for all other tokens.
func (t Token) Nesting() int {
	switch t.Text {
	case "(", "[", "{":
		return 1
	case ")", "]", "}":
		return -1
	}
	return 0
}
