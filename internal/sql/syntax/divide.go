package syntax

// The functions in this file divide a long text without keeping its tokens, which may need 40 times its size.

// CutStatement returns the text of the first statement, and the text from the second statement on. Either is "" if
// there is no such statement.
func CutStatement(text string) (first, rest string) {
	start := 0
	hasEnded := false
	for t := range Scan(text) {
		switch {
		case t.IsSymbol(";"):
			hasEnded = first != ""
		case hasEnded:
			return first, text[t.from:]
		default:
			if first == "" {
				start = t.from
			}
			first = text[start:t.to]
		}
	}
	return first, ""
}

// InsertParts is an INSERT whose rows are divided among several statements. It shares the memory of its text.
//
//	INSERT INTO t VALUES   (1), (2),   (3), (4)   RETURNING id
//	head                   rows[0]     rows[1]    tail
type InsertParts struct {
	head, tail string
	rows       []string
}

// Len returns the number of parts.
func (p *InsertParts) Len() int { return len(p.rows) }

// Text returns the statement for part i.
func (p *InsertParts) Text(i int) string { return p.head + " " + p.rows[i] + " " + p.tail }

// Size is an amount of SQL.
type Size struct{ Bytes, Tokens int }

func (s Size) exceeds(limit Size) bool { return s.Bytes > limit.Bytes || s.Tokens > limit.Tokens }

// DivideInsert divides one INSERT INTO … VALUES. A part ends with the row with which it exceeds size, and has at most
// three times as many tokens. It returns nil for other statements, and for one with parameters or with a subquery,
// which would see the rows of earlier parts.
func DivideInsert(text string, size Size) *InsertParts {
	r := &rowScanner{text: text}
	r.advance()
	if !r.accept("insert") || !r.accept("into") {
		return nil
	}
	for r.depth > 0 || !r.next.Is("values") {
		if r.hasEnded() || r.seesQuery() {
			return nil
		}
		r.advance()
	}
	r.advance()
	head := r.read

	parts := &InsertParts{head: text[:head.Bytes], rows: r.rows(size)}
	tail := r.read
	parts.tail = text[tail.Bytes:]
	if !r.hasEnded() && !r.next.Is("on") && !r.next.Is("returning") {
		return nil
	}
	for !r.hasEnded() {
		r.advance()
	}

	repeated := Size{len(parts.head) + len(parts.tail), head.Tokens + r.since(tail).Tokens}
	if r.isIndivisible || repeated.exceeds(size) || parts.Len() < 2 {
		return nil
	}
	return parts
}

// rowScanner reads an INSERT one token at a time.
type rowScanner struct {
	text          string
	next          Token // it has no text at the end
	read          Size  // up to the end of the token before next
	depth         int   // of the brackets around next
	isIndivisible bool
}

func (r *rowScanner) advance() {
	last := r.next
	r.read = Size{last.to, r.read.Tokens + 1}
	r.depth += last.Nesting()

	from := skip(r.text, last.to)
	r.next = Token{Kind: Symbol, from: from, to: from}
	if from < len(r.text) {
		kind, n := scan(r.text[from:])
		r.next = Token{Kind: kind, Text: r.text[from : from+n], from: from, to: from + n}
	}
	if r.next.Kind == Parameter || r.depth > MaxNesting || (last.IsSymbol("(") && r.seesQuery()) {
		r.isIndivisible = true
	}
}

func (r *rowScanner) hasEnded() bool { return r.next.Text == "" }

func (r *rowScanner) seesQuery() bool { return r.next.Kind == Word && queryWords[upper(r.next.Text)] }

func (r *rowScanner) accept(key string) bool {
	if !r.next.Is(key) && !r.next.IsSymbol(key) {
		return false
	}
	r.advance()
	return true
}

func (r *rowScanner) since(start Size) Size {
	return Size{r.read.Bytes - start.Bytes, r.read.Tokens - start.Tokens}
}

// rows reads the list after VALUES, and returns its parts. It returns nil if the rows differ in length, which a part
// might not notice.
func (r *rowScanner) rows(size Size) (parts []string) {
	part := r.read
	width := 0
	for hasMore := true; hasMore; {
		start := r.read
		values := r.row()
		if values == 0 || (width > 0 && values != width) || r.since(start).Tokens > size.Tokens {
			return nil
		}
		width = values

		end := r.read
		hasMore = r.accept(",")
		if !hasMore || r.since(part).exceeds(size) {
			parts = append(parts, r.text[part.Bytes:end.Bytes])
			part = r.read
		}
	}
	return parts
}

// row reads a row, and returns the number of its values, or 0 if there is no row.
func (r *rowScanner) row() (values int) {
	if !r.accept("(") {
		return 0
	}
	for values = 1; r.depth > 0 && !r.hasEnded(); r.advance() {
		if r.depth == 1 && r.next.IsSymbol(",") {
			values++
		}
	}
	return values
}
