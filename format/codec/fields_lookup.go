package codec

// fieldsView reads single rows of a column in the Fields encoding. Its parts stay encoded, whereas a fieldsText takes a
// millisecond to decode and verify them.
type fieldsView []partView

// partView is an encoded part of a text pattern. Either numbers or text is set.
type partView struct {
	kind    partKind
	numbers *Ints
	text    *Text
}

// ViewStringsForLookup is like ViewStrings, for a caller that reads only a few rows. The view may be partial.
func (d *Decoder) ViewStringsForLookup(n int) (*Text, error) {
	if next, err := d.peek(); err != nil || next.enc != Fields {
		return d.ViewStrings(n)
	}
	next, err := d.node(Bytes, n, 1)
	if err != nil {
		return nil, err
	}

	var v fieldsView
	err = d.eachPart(next, func(kind partKind) (err error) {
		p := partView{kind: kind}
		if kind == partText {
			p.text, err = d.ViewStrings(n)
		} else {
			p.numbers, err = ViewInts[uint64](d, n, false)
		}
		v = append(v, p)
		return err
	})
	return &Text{n: n, partial: v}, err
}

// IsPartial reports whether the view supports only CheckRows, and Read of the checked rows.
func (t *Text) IsPartial() bool { return t.partial != nil }

// decode returns the verified parts of the given rows.
func (v fieldsView) decode(rows []int32) (*fieldsText, error) {
	f := &fieldsText{rows: len(rows), parts: make([]partColumn, len(v))}
	for i, p := range v {
		c := &f.parts[i]
		c.kind = p.kind
		if err := p.decode(c, rows); err != nil {
			return nil, err
		}
	}
	return f, nil
}

func (p partView) decode(c *partColumn, rows []int32) error {
	if p.text == nil {
		for _, row := range rows {
			c.numbers = append(c.numbers, uint64(p.numbers.row(int(row))))
		}
		return c.checkNumbers()
	}

	if err := p.text.CheckRows(rows); err != nil {
		return err
	}
	values, codes, isCoded := p.text.Codes()
	if !isCoded {
		c.text = p.text.Read(rows)
		return c.checkText()
	}

	c.text.Offsets = make([]int32, len(rows)+1)
	for i, row := range rows {
		code := int(codes.row(int(row)))
		c.text.Data = append(c.text.Data, values.value(code)...)
		c.text.Offsets[i+1] = int32(len(c.text.Data))
	}
	return c.checkText()
}

// read returns the text of rows that decode has accepted.
func (v fieldsView) read(rows []int32) Strings {
	f, err := v.decode(rows)
	if err != nil {
		panic("BUG: codec: Read of unchecked rows: " + err.Error())
	}
	return f.read(nil)
}
