package transcode

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/twmb/avro"
)

// AvroOptions are the settings of an Avro decoder. With the zero value, records have the fields of their schema.
type AvroOptions struct {
	// History and Into resolve the schema against a table; see avro_resolve.go.
	History AvroHistory
	Into    *Target

	IsDebezium bool // see SemanticOf

	// IcebergName, if not nil, names each field, and makes Iceberg's annotations apply. The id is that of AvroFieldID.
	IcebergName func(name string, id int32) string
}

// Avro decodes the values of one schema from Avro's binary encoding. It is not safe for concurrent use.
type Avro struct {
	Shape
	root *avroType
	in   avroInput
}

// CompileAvro returns the decoder for a schema.
func CompileAvro(root *avro.SchemaNode, opts AvroOptions) (*Avro, error) {
	c := avroCompiler{AvroOptions: opts, resolved: new(int)}
	t, err := c.forOtherSchema().compile(root, "", opts.Into)
	if err != nil {
		return nil, err
	}
	return &Avro{Shape: t.Shape, root: t}, nil
}

// Write writes the value at the beginning of data, and returns the bytes that follow it.
func (a *Avro) Write(w *Writer, data []byte) (rest []byte, _ error) {
	a.in = avroInput{rest: data}
	err := a.root.write(w, &a.in)
	return a.in.rest, cmp.Or(err, a.in.err)
}

// avroType writes the values of an Avro type as JSON. The library's decoder is not used, because it allocates a map for
// each record.
type avroType struct {
	Shape
	write func(w *Writer, in *avroInput) error
}

type avroCompiler struct {
	AvroOptions
	resolved *int // see maxResolvedNames

	named    map[string]*avro.SchemaNode
	open     map[*avro.SchemaNode]*avroType // the types that enclose the current type
	compiled map[avroUse]*avroType
	fields   map[*avro.SchemaNode][]*avroType // of each record
}

type avroUse struct {
	definition *avro.SchemaNode
	into       *Target
}

// forOtherSchema returns a compiler with the same settings that knows no types.
func (c avroCompiler) forOtherSchema() *avroCompiler {
	c.named = map[string]*avro.SchemaNode{}
	c.open = map[*avro.SchemaNode]*avroType{}
	c.compiled = map[avroUse]*avroType{}
	c.fields = map[*avro.SchemaNode][]*avroType{}
	return &c
}

func (c *avroCompiler) compile(n *avro.SchemaNode, namespace string, into *Target) (*avroType, error) {
	n = cmp.Or(c.lookup(n, namespace), n)
	if into != nil && into.Members == nil {
		into = nil
	}
	if t := cmp.Or(c.open[n], c.compiled[avroUse{n, into}]); t != nil {
		return &avroType{t.Shape, func(w *Writer, in *avroInput) error { return t.write(w, in) }}, nil
	}

	t := &avroType{Shape: DocumentShape} // the shape of a reference from inside the type
	if n.Name != "" {
		namespace = n.Namespace
		c.named[qualify(namespace, n.Name)] = n
		c.compiled[avroUse{n, into}] = t
		c.open[n] = t
		defer delete(c.open, n)
	}
	var result avroType
	var err error
	switch n.Type {
	case "record", "error":
		result, err = c.record(n, namespace, into)
	case "union":
		result, err = c.union(n, namespace, into)
	case "array":
		result, err = c.array(n, namespace, into)
	case "map":
		result, err = c.stringMap(n, namespace, into)
	default:
		result, err = c.scalar(n)
	}
	*t = result
	return t, err
}

var avroKeywords = []string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string", "array", "map", "union",
}

// lookup returns the definition that n refers to, or nil.
func (c *avroCompiler) lookup(n *avro.SchemaNode, namespace string) *avro.SchemaNode {
	if n.Name != "" || slices.Contains(avroKeywords, n.Type) {
		return nil
	}
	return cmp.Or(c.named[qualify(namespace, n.Type)], c.named[n.Type])
}

func qualify(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func (c *avroCompiler) record(n *avro.SchemaNode, namespace string, into *Target) (avroType, error) {
	if isAvroVariableDecimal(n) {
		return avroType{Leaf(AnyDecimal), func(w *Writer, in *avroInput) error {
			scale := in.long()
			return w.Decimal(in.bytes(), scale)
		}}, nil
	}

	resolved, err := c.resolve(n, into)
	if err != nil {
		return avroType{}, err
	}
	var names []string
	var shapes []Shape
	var fields []*avroType
	for _, f := range resolved {
		t, err := c.field(f, namespace, into.Member(f.name))
		if err != nil {
			return avroType{}, inField(f.Name, err)
		}
		names = append(names, f.name)
		shapes = append(shapes, t.Shape)
		fields = append(fields, t)
	}

	c.fields[n] = fields
	return avroObject(StructShape(names, shapes), names, fields), nil
}

func avroObject(s Shape, names []string, fields []*avroType) avroType {
	var keys []string
	for _, name := range names {
		keys = append(keys, KeyText(name))
	}
	return avroType{s, func(w *Writer, in *avroInput) error {
		if err := w.Open('{'); err != nil {
			return err
		}
		depth := w.Depth
		for i, f := range fields {
			if err := f.writeNext(w, in, keys[i]); err != nil {
				return InMember(depth, names[i], err)
			}
		}
		w.Close('}')
		return nil
	}}
}

func isAvroVariableDecimal(n *avro.SchemaNode) bool {
	return qualify(n.Namespace, n.Name) == VariableDecimal && len(n.Fields) == 2 && n.Fields[0].Type.Type == "int" &&
		n.Fields[1].Type.Type == "bytes"
}

// writeNext writes a member or an element.
func (t *avroType) writeNext(w *Writer, in *avroInput, key string) error {
	err := w.Next(key)
	if err == nil {
		err = t.write(w, in)
	}
	if in.err != nil && err == nil {
		return in.err
	}
	return err
}

// union compiles a union. It has the type of its only branch other than null, or else it is JSON.
func (c *avroCompiler) union(n *avro.SchemaNode, namespace string, into *Target) (avroType, error) {
	var branches []*avroType
	result := Leaf(arrow.Null)
	for i := range n.Branches {
		t, err := c.compile(&n.Branches[i], namespace, into)
		if err != nil {
			return avroType{}, err
		}
		branches = append(branches, t)
		switch {
		case t.Declared.ID() == arrow.NULL:
		case result.Declared.ID() == arrow.NULL:
			result = t.Shape
		default:
			result = DocumentShape
		}
	}

	return avroType{result, func(w *Writer, in *avroInput) error {
		i := in.long()
		if i < 0 || i >= int64(len(branches)) {
			return fmt.Errorf("the Avro union has no branch %d", i)
		}
		return branches[i].write(w, in)
	}}, nil
}

func (c *avroCompiler) array(n *avro.SchemaNode, namespace string, into *Target) (avroType, error) {
	if c.IcebergName != nil && isIcebergMap(n) {
		return c.icebergMap(n.Items, namespace)
	}
	elem, err := c.compile(n.Items, namespace, into)
	if err != nil {
		return avroType{}, err
	}
	return avroCollection(ListShape(elem.Shape), "[]", elem), nil
}

func (c *avroCompiler) stringMap(n *avro.SchemaNode, namespace string, into *Target) (avroType, error) {
	value, err := c.compile(n.Values, namespace, into)
	if err != nil {
		return avroType{}, err
	}
	return avroCollection(MapShape(Leaf(arrow.BinaryTypes.String), value.Shape), "{}", avroEntry(value)), nil
}

// avroCollection returns an array or a map. Both are sequences of blocks, whose counts are never used to allocate
// memory.
func avroCollection(s Shape, brackets string, elem *avroType) avroType {
	return avroType{s, func(w *Writer, in *avroInput) error {
		if err := w.Open(brackets[0]); err != nil {
			return err
		}
		for count := in.blockCount(); count > 0; count = in.blockCount() {
			for range count {
				if err := elem.writeNext(w, in, ""); err != nil {
					return err
				}
			}
		}
		w.Close(brackets[1])
		return nil
	}}
}

func avroEntry(value *avroType) *avroType {
	return &avroType{write: func(w *Writer, in *avroInput) error {
		if err := w.Text(in.bytes()); err != nil {
			return err
		}
		w.Raw(":")
		return value.write(w, in)
	}}
}
