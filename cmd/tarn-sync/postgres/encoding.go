package postgres

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/tarnlake/tarn/api/fault"
)

// transcoder converts the log's texts from the database's encoding to UTF-8. The server could do that, but it would end
// the stream of all tables at a code without a Unicode character, such as 0x81 in WIN1252.
type transcoder struct {
	pool     *pgxpool.Pool
	encoding string
	known    map[string][]byte // by code; the server converts each code once, so the result is the same as in a copy
}

// lossMark precedes a code without a Unicode character. It is not valid UTF-8, so the table stops unless the column is
// excluded.
const lossMark = "\xff"

// explainLoss replaces the error for a cell with a lossMark.
func explainLoss(cell []byte, err error) error {
	if err == nil || !bytes.Contains(cell, []byte(lossMark)) {
		return err
	}
	const reason = "has bytes that the database's encoding does not assign to a Unicode character"
	return fault.Errorf(fault.BadInput, "the value %.60q %s", cell, reason).
		WithRedacted("a value " + reason).
		WithHint("correct the value in the source and restart tarn sync")
}

func isConversionError(err error) bool {
	return stateOf(err) == untranslatableCharacter || stateOf(err) == invalidByteSequence
}

// needsTranscoder is false for SQL_ASCII, whose bytes have no declared meaning, and are taken for UTF-8.
func needsTranscoder(encoding string) bool { return encoding != "UTF8" && encoding != "SQL_ASCII" }

func (s *source) newTranscoder() *transcoder {
	return &transcoder{pool: s.pool, encoding: s.encoding, known: map[string][]byte{}}
}

// nameMark precedes the hexadecimal digits of a code in a table's name that has no Unicode character. Among the
// encodings of databases only UTF-8 has this character, so the result is not the name of another table.
const nameMark = string(utf8.RuneError)

func (s *source) isInconvertibleName(name string) bool {
	return s.encoding != "UTF8" && strings.Contains(name, nameMark)
}

// convertTableNames converts names from the database's encoding. The server would fail all names because of one.
func (s *source) convertTableNames(ctx context.Context, names [][]byte) (converted []string, _ error) {
	s.namesMu.Lock()
	defer s.namesMu.Unlock()
	for _, name := range names {
		if !needsTranscoder(s.encoding) {
			converted = append(converted, markInvalidBytes(name))
			continue
		}
		text, err := s.names.convert(ctx, name)
		if err != nil {
			return nil, classify(err)
		}
		converted = append(converted, strings.ReplaceAll(string(text), lossMark, nameMark))
	}
	return converted, nil
}

func markInvalidBytes(name []byte) string {
	var marked []byte
	for len(name) > 0 {
		_, size := utf8.DecodeRune(name)
		if utf8.Valid(name[:size]) {
			marked = append(marked, name[:size]...)
		} else {
			marked = fmt.Appendf(marked, "%s%x", nameMark, name[:size])
		}
		name = name[size:]
	}
	return string(marked)
}

// convertMessage changes the names and the cells of a message.
func (t *transcoder) convertMessage(ctx context.Context, message pglogrepl.Message) error {
	switch m := message.(type) {
	case *pglogrepl.RelationMessage:
		names := []*string{&m.Namespace, &m.RelationName}
		for _, c := range m.Columns {
			names = append(names, &c.Name)
		}
		return t.convertNames(ctx, names)
	case *pglogrepl.InsertMessage:
		return t.convertTuples(ctx, m.Tuple)
	case *pglogrepl.UpdateMessage:
		return t.convertTuples(ctx, m.OldTuple, m.NewTuple)
	case *pglogrepl.DeleteMessage:
		return t.convertTuples(ctx, m.OldTuple)
	}
	return nil
}

func (t *transcoder) convertNames(ctx context.Context, names []*string) error {
	for _, name := range names {
		converted, err := t.convert(ctx, []byte(*name))
		if err != nil {
			return err
		}
		*name = string(converted)
	}
	return nil
}

func (t *transcoder) convertTuples(ctx context.Context, tuples ...*pglogrepl.TupleData) (err error) {
	for _, tuple := range tuples {
		if tuple == nil {
			continue
		}
		for _, c := range tuple.Columns {
			c.Data, err = t.convert(ctx, c.Data)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *transcoder) convert(ctx context.Context, text []byte) ([]byte, error) {
	var converted []byte
	for {
		at := slices.IndexFunc(text, func(b byte) bool { return b >= utf8.RuneSelf })
		switch {
		case at < 0 && converted == nil:
			return text, nil
		case at < 0:
			return append(converted, text...), nil
		}
		end := min(len(text), at+t.codeLength(text[at]))
		character, err := t.character(ctx, text[at:end])
		if err != nil {
			return nil, err
		}
		converted = append(converted, text[:at]...)
		converted = append(converted, character...)
		text = text[end:]
	}
}

// codeLength takes a first byte outside ASCII. All multibyte encodings of a database that have a conversion to UTF-8
// are forms of the Extended Unix Code.
func (t *transcoder) codeLength(first byte) int {
	const singleShift2, singleShift3 = 0x8e, 0x8f
	switch t.encoding {
	case "EUC_CN", "EUC_KR":
		return 2
	case "EUC_JP", "EUC_JIS_2004":
		if first == singleShift3 {
			return 3
		}
		return 2
	case "EUC_TW":
		if first == singleShift2 {
			return 4
		}
		return 2
	}
	return 1
}

func (t *transcoder) character(ctx context.Context, code []byte) ([]byte, error) {
	if character, isKnown := t.known[string(code)]; isKnown {
		return character, nil
	}
	var character []byte
	err := t.pool.QueryRow(ctx, "SELECT convert($1::bytea, $2, 'UTF8')", code, t.encoding).Scan(&character)
	switch {
	case isConversionError(err):
		character = fmt.Appendf(nil, "%s%x", lossMark, code) // different keys stay different
	case err != nil:
		return nil, err
	}
	t.known[string(code)] = character
	return character, nil
}
