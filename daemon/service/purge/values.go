package purge

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

type valueHash = [purges.HashBytes]byte

// valueSet tests values against the keyed hashes of a purge. It is not safe for concurrent use.
type valueSet struct {
	mac     hash.Hash
	hashes  map[valueHash]bool
	sum     []byte
	matched map[valueHash]bool

	lengths  []int // see purges.Erasure
	isNumber bool
}

func newValueSet(e *purges.Erasure) *valueSet {
	set := &valueSet{mac: hmac.New(sha256.New, e.Key), hashes: map[valueHash]bool{}, matched: map[valueHash]bool{}}
	set.lengths = e.Lengths
	set.isNumber = e.IsNumber
	for h := range slices.Chunk(e.Hashes[:len(e.Hashes)/purges.HashBytes*purges.HashBytes], purges.HashBytes) {
		set.hashes[valueHash(h)] = true
	}
	return set
}

func (v *valueSet) hash(text []byte) valueHash {
	v.mac.Reset()
	v.mac.Write(text)
	v.sum = v.mac.Sum(v.sum[:0])
	return valueHash(v.sum)
}

func (v *valueSet) has(text []byte) bool {
	h := v.hash(text)
	if v.hashes[h] {
		v.matched[h] = true
	}
	return v.hashes[h]
}

// hashedForm returns the formatter for the bytes of a value that are hashed: its text, or a binary value itself. They
// are the same in each type that a column may get, because a clone or a backup may have another type than its table:
//
//	BIGINT 17   DECIMAL(22,3) 17.000   DOUBLE 17   JSON 17.000   JSON "17"   →   17
func hashedForm(a arrow.Array) schema.AppendText {
	text := schema.CellOf(a)
	edited := func(edit func([]byte) []byte) schema.AppendText {
		return func(dst []byte, i int) []byte {
			cell := text(dst, i)
			return append(cell[:len(dst)], edit(cell[len(dst):])...)
		}
	}
	switch a := a.(type) {
	case *array.Binary:
		return func(dst []byte, i int) []byte { return append(dst, a.Value(i)...) }
	case *array.Float64:
		return func(dst []byte, i int) []byte { return strconv.AppendFloat(dst, a.Value(i), 'f', -1, 64) }
	case *array.Decimal128:
		return edited(withoutTrailingZeros)
	}
	if schema.IsJSON(a.DataType()) {
		return edited(scalarOfJSON)
	}
	return text
}

// withoutTrailingZeros turns 17.50 into 17.5, and 17.00 into 17. Any text other than a plain fraction is unchanged.
func withoutTrailingZeros(text []byte) []byte {
	whole, fraction, hasPoint := bytes.Cut(bytes.TrimPrefix(text, []byte("-")), []byte("."))
	if !hasPoint || !isDigits(whole) || !isDigits(fraction) {
		return text
	}
	return bytes.TrimSuffix(bytes.TrimRight(text, "0"), []byte("."))
}

func isDigits(text []byte) bool { return len(text) > 0 && len(bytes.TrimLeft(text, "0123456789")) == 0 }

// scalarOfJSON returns the hashed form of the string or number in a document. Any other document is unchanged.
func scalarOfJSON(document []byte) []byte {
	var text string
	if bytes.HasPrefix(document, []byte(`"`)) && json.Unmarshal(document, &text) == nil {
		return []byte(text)
	}
	return withoutTrailingZeros(document)
}

// hasCell is has for the hashed form of a stored value, which a conversion may have made longer: a decimal has become
// text, or a date has become its midnight.
func (v *valueSet) hasCell(text []byte, t arrow.DataType) bool {
	shorter := text
	switch {
	case t.ID() == arrow.TIMESTAMP:
		shorter = bytes.TrimSuffix(bytes.TrimSuffix(text, []byte(" 00:00:00Z")), []byte(" 00:00:00"))
	case v.isNumber:
		shorter = withoutTrailingZeros(text)
	}
	return v.has(text) || (len(shorter) < len(text) && v.has(shorter))
}

// each calls match with the index of each value of a that is in the set.
func (v *valueSet) each(a arrow.Array, match func(i int)) {
	textOf := hashedForm(a)
	var text, previous []byte
	isMatch := false
	isKnown := false
	for i := range a.Len() {
		if a.IsNull(i) {
			continue
		}
		text = textOf(text[:0], i)
		if !isKnown || !bytes.Equal(text, previous) { // sorted columns have runs
			isMatch = v.hasCell(text, a.DataType())
			isKnown = true
			previous = append(previous[:0], text...)
		}
		if isMatch {
			match(i)
		}
	}
}

func (s *Service) readOutsideTransaction(ctx context.Context) (*catalog.State, error) {
	if replica.TransactionOf(ctx) != nil {
		return nil, fault.Errorf(fault.Unsupported, "a purge cannot be started or acknowledged in a transaction").
			WithHint("COMMIT or ROLLBACK first")
	}
	return s.Engine.Catalog.Read(ctx)
}

// erasure validates a request, and replaces its values by keyed hashes.
func (s *Service) erasure(ctx context.Context, req wire.Purge) (view *catalog.State, e purges.Erasure, err error) {
	if len(req.Values) == 0 || len(req.Values) > wire.MaxPurgeValues {
		return nil, e, fault.Errorf(fault.InvalidArgument, "a purge needs 1 to %d values, not %d",
			wire.MaxPurgeValues, len(req.Values))
	}
	view, err = s.readOutsideTransaction(ctx)
	if err != nil {
		return nil, e, err
	}
	t, err := tableOf(view, req.Table)
	if err != nil {
		return nil, e, err
	}
	column, err := columnOf(t, req.Column)
	if err != nil {
		return nil, e, err
	}

	e = purges.Erasure{
		UID:     rand.Text(),
		Cluster: s.Cluster,
		Table:   t.Name,
		Column:  column.Name,
		Field:   column.Identity(),
		Type:    schema.ArrowText(column.Type),
		Key:     []byte(rand.Text()),
		Targets: []purges.Target{{Table: t.ID}},

		IsNumber:       areNumbers(req.Values, column.Type),
		FormerNames:    view.TableStore.Provenance(t.ID).FormerNames,
		Time:           s.Engine.Catalog.Now().UTC(),
		DiscardUploads: req.DiscardUploads,
	}
	for _, id := range slices.Sorted(maps.Keys(t.Schemas)) {
		if i := t.Schemas[id].ByIdentity(column.Identity()); i >= 0 {
			e.Names = slices.Compact(append(e.Names, t.Schemas[id].Fields[i].Name))
		}
	}
	if err := hashValues(&e, req.Values, column.Type); err != nil {
		return nil, e, err
	}
	if t.Kind == wire.KindBucket {
		e.Renamed, err = s.renamedIn(ctx, view, e)
	} else if mayLackValue(t, column) && view.Protocol() >= protocols.PurgedKeysProtocol {
		err = s.addKeys(ctx, view, t, &e)
	}
	return view, e, err
}

// tableOf returns the table with a name, or else the table that was dropped last with that name or id.
func tableOf(view *catalog.State, name string) (*catalog.Snapshot, error) {
	t, err := view.Table(name)
	if dropped := view.TableStore.Dropped(); err != nil {
		i := slices.IndexFunc(dropped, func(d catalog.Dropped) bool {
			return d.Table.Name == name || fmt.Sprint(d.Table.ID) == name
		})
		if i < 0 {
			return nil, err
		}
		t = dropped[i].Table
	}

	switch match := purges.MatchOf(t.Kind); {
	case t.Parent != 0:
		parent := t.Traits().ParentName(t.Name)
		return nil, fault.Errorf(fault.InvalidArgument, "table %q is purged together with table %q", name, parent).
			WithHint("tarn table purge %s", fault.ShellWord(parent))
	case match == purges.MatchNone || t.Name == naming.BucketTable(naming.UploadsBucket):
		return nil, fault.Errorf(fault.Unsupported, "system table %q cannot be purged", name)
	case match == purges.MatchView:
		return nil, fault.Errorf(fault.InvalidArgument, "%q is a materialized view", name).
			WithHint("purge its source, which also rebuilds the view")
	}
	return t, nil
}

// columnOf returns the column with a name, or else the column that was dropped last with that name.
func columnOf(t *catalog.Snapshot, name string) (f schema.Field, _ error) {
	var names []string
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(t.Schemas))) {
		for _, column := range t.Schemas[id].Fields {
			isCandidate := id == t.Schema.ID || t.Schema.ByIdentity(column.Identity()) < 0
			if isCandidate && column.Name == name && f.ID == 0 {
				f = column
			}
			if id == t.Schema.ID {
				names = append(names, column.Name)
			}
		}
	}

	switch {
	case f.ID == 0:
		return f, fault.Errorf(fault.InvalidArgument, "table %q has no column %q%s",
			t.Name, name, fault.DidYouMean(name, names)).
			WithHint("tarn table show %s", fault.ShellWord(t.Name))
	case t.Kind == wire.KindBucket && name != "key":
		return f, fault.Errorf(fault.InvalidArgument, "objects are purged by key, not by column %q", name).
			WithHint("--column key")
	case !purges.IdentifiesRows(f):
		return f, fault.Errorf(fault.Unsupported, "column %q has the type %s, whose values do not identify rows",
			name, schema.TypeText(f.Type)).
			WithHint("purge by a key column")
	}
	return f, nil
}

// areNumbers reports whether the values for a column are numbers.
func areNumbers(values []string, column arrow.DataType) bool {
	isOther := func(value string) bool {
		_, isNumber := convert.ScanNumeral(value)
		return !isNumber
	}
	return convert.IsNumber(column) || (schema.IsJSON(column) && !slices.ContainsFunc(values, isOther))
}

// hashValues sets e.Hashes and e.Lengths. An error does not quote a value, because logs may keep the error.
func hashValues(e *purges.Erasure, values []string, to arrow.DataType) error {
	set := newValueSet(e)
	var hashes [][]byte
	lengths := map[int]bool{}
	literal := convert.Rules{Mode: convert.Assign, Dialect: convert.DuckDB}
	for i, value := range values {
		b := array.NewStringBuilder(memory.DefaultAllocator)
		if schema.IsJSON(to) && !json.Valid([]byte(value)) {
			value = string(schema.AppendJSONString(nil, value))
		}
		b.Append(value)
		typed, err := literal.Array(memory.DefaultAllocator, b.NewArray(), to)
		if err != nil || typed.IsNull(0) || isRounded(value, typed) {
			return fault.Errorf(fault.InvalidArgument,
				"value %d is not a valid %s, the type of column %q; nothing was purged",
				i+1, schema.TypeText(to), e.Column)
		}
		text := hashedForm(typed)(nil, 0)
		if len(text) > 0 {
			lengths[len(text)] = true
		}
		h := set.hash(text)
		hashes = append(hashes, h[:])
	}
	slices.SortFunc(hashes, bytes.Compare)
	e.Hashes = slices.Concat(slices.CompactFunc(hashes, bytes.Equal)...)
	e.Lengths = slices.Sorted(maps.Keys(lengths))
	return nil
}

// isRounded reports whether the conversion of a text to a number has changed it, so that it would select other rows.
func isRounded(text string, typed arrow.Array) bool {
	if !convert.IsNumber(typed.DataType()) {
		return false
	}
	given, ok := new(big.Rat).SetString(strings.TrimSpace(text))
	stored, isFinite := new(big.Rat).SetString(string(schema.TextOf(typed)(nil, 0)))
	return !ok || !isFinite || given.Cmp(stored) != 0
}
