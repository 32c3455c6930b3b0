package syntax

import "github.com/tarnlake/tarn/api/ident"

// namePlace is the place of an identifier in the grammar. It decides which keywords need quotes.
type namePlace uint8

const (
	asColumn   namePlace = iota // also a table, and an alias without AS
	asFunction                  // also a named argument
	asLabel                     // after a dot, or after AS in a select list
)

// print is called only for an identifier that is a part of an Opaque, where a string may be the usual form: {'a': 1}.
func (n *Ident) print(p *printer) {
	if p.original().Kind == Text {
		p.quoted(Text, "", n.Name)
		return
	}
	p.spell(*n, asColumn)
}

// ident prints an identifier, which may be zero.
func (p *printer) ident(n Ident, place namePlace) {
	if n.Name != "" {
		p.within(n.Span, func() { p.spell(n, place) })
	}
}

func (p *printer) spell(n Ident, place namePlace) {
	original := p.original()
	isOriginal := original.Text != "" && ident.Equal(original.Value(), n.Name)
	text := n.Name
	if n.Quoted || needsQuotes(n.Name, place, isOriginal) {
		text = QuoteName(n.Name)
	}
	if isOriginal {
		p.respell(text)
	} else {
		p.insert(text)
	}
}

// needsQuotes reports whether a name cannot be a bare word. A word that the user wrote stays one if possible.
func needsQuotes(name string, place namePlace, isOriginal bool) bool {
	if name == "" || !isLetter(name[0]) || wordEnd(name) < len(name) {
		return true
	}
	switch word := upper(name); {
	case place == asFunction:
		return reservedWords[word] || structuralWords[word]
	case isOriginal:
		return place == asColumn && isRestricted(word)
	default:
		return isRestricted(word) || word == "AT"
	}
}

// path prints a qualified name. place is that of a name without qualifiers.
func (p *printer) path(path Path, place namePlace) {
	if len(path) > 1 {
		place = asColumn
	}
	for i, part := range path {
		p.wordsIf(i > 0, ".")
		p.ident(part, place)
		place = asLabel
	}
}

func (p *printer) idents(list []Ident) {
	for i, name := range list {
		p.wordsIf(i > 0, ",")
		p.ident(name, asColumn)
	}
}

// identList prints keywords (name, …), unless the list is empty.
func (p *printer) identList(keywords string, list []Ident) {
	if len(list) > 0 {
		p.words(keywords)
		p.words("(")
		p.idents(list)
		p.words(")")
	}
}

// as prints AS alias, unless the alias is zero. It omits AS only between the same two tokens as the original, because
// elsewhere the alias might continue the expression, as in INTERVAL '1' day.
func (p *printer) as(alias Ident, place namePlace) {
	if alias.Name == "" {
		return
	}
	isNext := alias.source != nil && alias.source == p.unread.source && alias.Start() == p.original().from
	followsOriginal := p.lastSpan.source == alias.source && p.lastSpan.end == p.unread.start
	p.wordsIf(!isNext || !followsOriginal || !ident.Equal(p.original().Value(), alias.Name), "AS")
	p.ident(alias, place)
}

func (p *printer) alias(alias Alias) {
	p.as(alias.Ident, asColumn)
	p.identList("", alias.Columns)
}
