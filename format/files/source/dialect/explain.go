package dialect

import "fmt"

// explain returns the reason for each detected dialect property. Defaults, such as the double quote, are omitted.
func (n *dialectSniffer) explain(c *dialectCandidate, v headerVerdict) (all []Finding) {
	add := func(found string, asked bool, why string) {
		if asked {
			why = "as asked"
		}
		all = append(all, Finding{found, why})
	}

	o := n.opts
	add(characterText("delimiter", c.Delimiter), o.Delimiter != 0, c.whyDelimiter())
	if c.Quote != '"' || o.Quote != 0 {
		add(characterText("quote", c.Quote), o.Quote != 0, `more rows parse with it than with "`)
	}
	if c.Escape != 0 {
		add(characterText("escape", c.Escape), o.Escape != 0, "it precedes literal quotes or delimiters")
	}
	if c.LoneEscapes {
		why := fmt.Sprintf("%c precedes ordinary characters, where it is literal even if doubled", c.Escape)
		add("lone escapes", false, why)
	}
	if c.Comment != 0 {
		add(characterText("comment", c.Comment), o.Comment != 0, "lines that are not rows begin with it")
	}

	start := fmt.Sprintf("table from line %d", c.Line)
	if o.Skip != nil {
		add(start, true, "")
	}
	if c.firstRow > 0 {
		add(start, false, fmt.Sprintf("the lines above are not rows, such as %s", quoted(c.rows[0].Raw)))
	}
	if why := n.whySkipped(c); why != "" {
		add(SkippedTitle, false, why)
	}
	if n.mayStartWithTitle(c) {
		add(MaybeMisread, false, fmt.Sprintf("line %d has only one value; if it is a title: --skip %[1]d", c.Line))
	}
	if c.Pad {
		why := fmt.Sprintf("the first row has %d fields, many have fewer, and none has more", c.width)
		add("short rows end in nulls", o.Pad != nil, why)
	}
	if c.Trailing {
		add("trailing delimiter", false, "the rows end with a delimiter, but the header does not")
	}
	if c.Header {
		add("header", false, v.why)
	} else {
		add("no header", false, v.why)
	}
	return all
}
