package dialect

import "fmt"

// explain returns the reason for each detected dialect property. Defaults, such as the double quote, are omitted.
func (n *sniffer) explain(c *cut, v verdict) (all []Finding) {
	add := func(is bool, found string, asked bool, why string) {
		if asked {
			why = "as asked"
		}
		if is {
			all = append(all, Finding{found, why})
		}
	}
	o := n.opts
	add(true, characterText("delimiter", c.Delimiter), o.Delimiter != 0, c.whyDelimiter())
	add(c.Quote != '"' || o.Quote != 0, characterText("quote", c.Quote), o.Quote != 0,
		`more rows parse with it than with "`)
	add(c.Escape != 0, characterText("escape", c.Escape), o.Escape != 0, "it precedes literal quotes or delimiters")
	add(
		c.LoneEscapes,
		"lone escapes",
		false,
		fmt.Sprintf("%c precedes ordinary characters, where it is literal even if doubled", c.Escape),
	)
	add(c.Comment != 0, characterText("comment", c.Comment), o.Comment != 0, "lines that are not rows begin with it")
	add(o.Skip != nil, fmt.Sprintf("table from line %d", c.Line), true, "")
	if c.from > 0 {
		add(
			true,
			fmt.Sprintf("table from line %d", c.Line),
			false,
			fmt.Sprintf("the lines above are not rows, such as %s", quoted(c.rows[0].Raw)),
		)
	}
	add(
		c.Pad,
		"short rows end in nulls",
		o.Pad != nil,
		fmt.Sprintf("the first row has %d fields, many have fewer, and none has more", c.width),
	)
	add(c.Trailing, "trailing delimiter", false, "the rows end with a delimiter, but the header does not")
	add(true, map[bool]string{true: "header", false: "no header"}[c.Header], false, v.why)
	return all
}
