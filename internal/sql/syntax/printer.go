package syntax

import (
	"cmp"
	"sort"
	"strings"
)

// Format returns a tree as SQL in DuckDB's dialect. It adds the parentheses and quotes that the tree needs, so no name,
// string or operand can change the meaning of the text around it. It returns "" for nil.
//
// The tokens always come from the tree. Where they agree with the text that a node was parsed from, they keep its
// spelling, spaces and comments. So after a rewrite of one call, the rest reads as the user wrote it:
//
//	select a,  f(b) x -- why      select a,  g(b, 1) x -- why
//	from t                        from t
func Format(n Node) string { return FormatAs(n, DuckDB) }

// FormatAs is like Format, but adds the parentheses that the given dialect needs.
func FormatAs(n Node, d Dialect) string { return (&printer{dialect: d}).format(n) }

// Canonical is like Format, but ignores how the tree was written. Only names, types and opaque syntax keep their case.
func Canonical(n Node) string { return (&printer{isCanonical: true}).format(n) }

// FormatMapped is like Format, and also returns the origin of each token.
func FormatMapped(n Node) (string, SourceMap) {
	p := &printer{isMapped: true}
	text := p.format(n)
	return text, SourceMap{p.origins}
}

// SourceMap maps a printed text back to the texts that its nodes were parsed from.
type SourceMap struct{ origins []origin }

type origin struct {
	offset int // of a printed token
	span   Span
}

// Find returns the origin of the token at a byte offset of the printed text: the same token as it was written, or else
// the innermost node around it that has a span.
func (m SourceMap) Find(offset int) (_ Span, ok bool) {
	i := sort.Search(len(m.origins), func(i int) bool { return m.origins[i].offset > offset })
	if i == 0 {
		return Span{}, false
	}
	span := m.origins[i-1].span
	return span, span.source != nil
}

// printer writes tokens. It follows the original text of each node beside its output, and takes the layout from there
// for as long as both have the same tokens.
type printer struct {
	dialect     Dialect
	isCanonical bool
	isMapped    bool
	isProbe     bool // only the first token is wanted

	out     strings.Builder
	origins []origin

	enclosing Span   // of the innermost node that has one
	unread    Span   // the rest of the current node's original text
	gap       string // the original spaces and comments before the next token, if they are known
	last      string // the last token
	lastSpan  Span   // its original, or zero
	isGlued   bool   // by default, no space precedes the next token

	peeked   Token // the result of original, which is kept so that a long token is scanned only once
	peekedAt Span
}

func (p *printer) format(n Node) string {
	p.node(n)
	return p.out.String()
}

// node prints a node, which may be nil.
func (p *printer) node(n Node) {
	if !isNil(n) {
		p.within(n.Pos(), func() { n.print(p) })
	}
}

// within calls write with span as the original text, and then continues after span in the parent's text.
func (p *printer) within(span Span, write func()) {
	if p.isProbe && p.last != "" {
		return
	}
	if p.isCanonical {
		write()
		return
	}

	enclosing := p.enclosing
	unread := p.unread
	if span.source != nil {
		p.enclosing = span
		if span.source == unread.source && unread.start <= span.start && span.end <= unread.end {
			p.keepGap(span.Start())
			unread.start = span.end
		}
	}
	p.unread = span
	write()
	p.enclosing = enclosing
	p.unread = unread
}

// keepGap notes the unread text before an offset, if that is only spaces and comments.
func (p *printer) keepGap(offset int) {
	if from := p.unread.Start(); from < offset && skip(p.unread.Input(), from) == offset {
		p.gap = p.unread.Input()[from:offset]
	}
}

// original returns the next unread token, or an empty symbol.
func (p *printer) original() Token {
	if p.peekedAt == p.unread {
		return p.peeked
	}
	p.peekedAt = p.unread
	p.peeked = Token{Kind: Symbol}
	text := p.unread.Input()[:p.unread.end]
	if from := skip(text, p.unread.Start()); from < len(text) {
		kind, n := scan(text[from:])
		p.peeked = Token{Kind: kind, Text: text[from : from+n], from: from, to: from + n}
	}
	return p.peeked
}

// wrote reports whether the next unread token is the given keyword or symbol.
func (p *printer) wrote(key string) bool {
	text := p.original().Text
	return len(text) == len(key) && strings.EqualFold(text, key)
}

// keep prints the next unread token as it is.
func (p *printer) keep() { p.respell(p.original().Text) }

// respell prints a token in the place of the next unread one.
func (p *printer) respell(text string) {
	t := p.original()
	p.keepGap(t.from)
	p.unread.start = int32(t.to)
	p.write(text, Span{source: p.unread.source, start: int32(t.from), end: int32(t.to)})
}

// insert prints a token that the original text lacks.
func (p *printer) insert(text string) { p.write(text, Span{}) }

func (p *printer) write(text string, original Span) {
	if text == "" {
		return
	}
	if p.last != "" {
		p.out.WriteString(p.separator(text, original))
	}
	if p.isMapped {
		p.origins = append(p.origins, origin{offset: p.out.Len(), span: cmp.Or(original, p.enclosing)})
	}
	p.out.WriteString(text)

	p.last = text
	p.lastSpan = original
	p.gap = ""
	p.isGlued = text == "(" || text == "[" || text == "{" || text == "." || text == "::"
}

// separator returns the text between the last token and the next one.
func (p *printer) separator(next string, original Span) string {
	wereAdjacent := original.source != nil && original.source == p.lastSpan.source && original.start == p.lastSpan.end
	followsNewQualifier := p.last == "." && p.lastSpan.source == nil
	isTight := wereAdjacent || p.isGlued || isClosing(next) || next == "," || next == "." || next == ":" || next == "::"
	switch {
	case strings.HasPrefix(p.gap, "-") && strings.HasSuffix(p.last, "-"):
		return " " + p.gap
	case p.gap != "" && !followsNewQualifier:
		return p.gap
	case wereAdjacent && next == original.Written() && p.last == p.lastSpan.Written():
		return ""
	case isTight && !wouldMerge(p.last, next):
		return ""
	}
	return " "
}

// wouldMerge reports whether two tokens might be scanned differently without a space between them.
func wouldMerge(left, right string) bool {
	isWordLike := func(c byte) bool { return isWordByte(c) || c == '\'' || c == '"' }
	a := left[len(left)-1]
	b := right[0]
	isNumber := isDigit(left[0]) || left[0] == '.'
	return (isWordLike(a) && isWordLike(b)) || (isOperator(a) && isOperator(b)) ||
		(a == ':' && (b == ':' || b == '=')) ||
		(isNumber && (b == '.' || isDigit(b)))
}

// glue omits the space that would precede the next token by default.
func (p *printer) glue() { p.isGlued = true }

// words prints keywords and symbols, which are separated by spaces in text.
func (p *printer) words(text string) {
	for text != "" {
		var word string
		word, text, _ = strings.Cut(text, " ")
		if word != "" && p.wrote(word) {
			p.keep()
		} else {
			p.insert(word)
		}
	}
}

func (p *printer) wordsIf(condition bool, text string) {
	if condition {
		p.words(text)
	}
}

// noise prints a token that has no meaning here, such as OUTER, if the original has it. It reports whether it did.
func (p *printer) noise(key string) bool {
	if !p.wrote(key) {
		return false
	}
	p.keep()
	return true
}

// either prints a keyword or symbol, or its synonym if the original has that.
func (p *printer) either(standard, synonym string) {
	if !p.noise(synonym) {
		p.words(standard)
	}
}

// clause prints keywords and a node, unless the node is nil.
func (p *printer) clause(keywords string, n Node) {
	if !isNil(n) {
		p.words(keywords)
		p.node(n)
	}
}

// enclosed prints a node in the parentheses that the grammar requires.
func (p *printer) enclosed(n Node) {
	p.words("(")
	p.node(n)
	p.words(")")
}

// grouped prints a node, in additional parentheses if it needs them.
func (p *printer) grouped(n Node, needsParens bool) {
	if !needsParens {
		p.node(n)
		return
	}
	p.within(n.Pos(), func() {
		p.insert("(")
		n.print(p)
		p.insert(")")
	})
}

// printList prints keywords and a list with commas, unless the list is empty.
func printList[T Node](p *printer, keywords string, list []T) {
	p.wordsIf(len(list) > 0, keywords)
	for i, n := range list {
		p.wordsIf(i > 0, ",")
		p.node(n)
	}
}

// printParenList is like printList, but puts the list in parentheses.
func printParenList[T Node](p *printer, keywords string, list []T) {
	if len(list) > 0 {
		p.words(keywords)
		printList(p, "(", list)
		p.words(")")
	}
}
