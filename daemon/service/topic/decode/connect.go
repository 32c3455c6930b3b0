package decode

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/format/files/transcode"
	"github.com/tarnlake/tarn/internal/schema"
)

// connectType rewrites the payloads of Kafka Connect's JsonConverter, for one schema.
type connectType struct {
	transcode.Shape
	writeValue func(w *writer, n source.Node) error // n is not null
}

func (t *connectType) write(w *writer, n source.Node) error {
	if n.IsNull() {
		w.Raw("null")
		return nil
	}
	return t.writeValue(w, n)
}

// writeNext writes a member or an element.
func (t *connectType) writeNext(w *writer, key string, n source.Node) error {
	if err := w.Next(key); err != nil {
		return err
	}
	return t.write(w, n)
}

func (c *schemaCache) connectType(described source.Node) (*connectType, error) {
	if t := c.connect[string(described.Raw())]; t != nil {
		return t, nil
	}
	t, err := compileConnect(described, c.format == Debezium)
	if err != nil {
		return nil, err
	}
	c.reserve(len(described.Raw()))
	c.connect[string(described.Raw())] = t
	return t, nil
}

const connectDecimal = "org.apache.kafka.connect.data.Decimal"

var connectScalars = map[string]arrow.DataType{
	"boolean": arrow.FixedWidthTypes.Boolean, "int8": arrow.PrimitiveTypes.Int8, "int16": arrow.PrimitiveTypes.Int16,
	"int32": arrow.PrimitiveTypes.Int32, "int64": arrow.PrimitiveTypes.Int64, "float": arrow.PrimitiveTypes.Float32,
	"double": arrow.PrimitiveTypes.Float64, "string": arrow.BinaryTypes.String,
}

func compileConnect(s source.Node, debezium bool) (*connectType, error) {
	base := string(s.Get("type").Text())
	name := string(s.Get("name").Text())
	if meaning, ok := transcode.SemanticOf(name, base, debezium); ok {
		return connectSemantic(meaning, base), nil
	}
	switch {
	case name == connectDecimal:
		return connectDecimalType(s.Get("parameters"))
	case name == transcode.VariableDecimal:
		return &connectType{transcode.Leaf(transcode.AnyDecimal), writeVariableDecimal}, nil
	case base == "bytes":
		return &connectType{transcode.Leaf(arrow.BinaryTypes.Binary), writeBase64}, nil
	case base == "struct":
		return connectStruct(s.Get("fields"), debezium)
	case base == "array":
		return connectArray(s.Get("items"), debezium)
	case base == "map":
		return connectMap(s, debezium)
	case connectScalars[base] != nil:
		return &connectType{transcode.Leaf(connectScalars[base]), writeVerbatim}, nil
	}
	return nil, fmt.Errorf("unknown type %.60q", base)
}

func writeVerbatim(w *writer, n source.Node) error {
	w.Buf = append(w.Buf, n.Raw()...)
	return nil
}

func misfit(n source.Node, want string) error { return fmt.Errorf("%.60q is not %s", n.Raw(), want) }

func integerOf(n source.Node) (int64, error) {
	v, err := strconv.ParseInt(string(n.Text()), 10, 64)
	if err != nil {
		return 0, misfit(n, "an integer")
	}
	return v, nil
}

func base64Of(n source.Node) ([]byte, error) {
	b, err := base64.StdEncoding.AppendDecode(nil, n.Text())
	if err != nil || !n.IsString() {
		return nil, misfit(n, "base64")
	}
	return b, nil
}

func writeBase64(w *writer, n source.Node) error {
	b, err := base64Of(n)
	w.Hex(b)
	return err
}

func connectSemantic(meaning transcode.Semantic, base string) *connectType {
	return &connectType{transcode.Leaf(meaning.Declared), func(w *writer, n source.Node) error {
		if base == "string" {
			return meaning.WriteString(w, n.Text())
		}
		v, err := integerOf(n)
		meaning.WriteInteger(w, v)
		return err
	}}
}

// connectDecimalType compiles a decimal, whose values are base64, or numbers with decimal.format=NUMERIC.
func connectDecimalType(parameters source.Node) (*connectType, error) {
	scale, err := integerOf(parameters.Get("scale"))
	if err != nil {
		return nil, errors.New("a decimal has no scale")
	}
	precision, err := integerOf(parameters.Get("connect.decimal.precision"))
	if err != nil {
		precision = 38
	}

	return &connectType{transcode.Leaf(schema.DecimalOrText(precision, scale)), func(w *writer, n source.Node) error {
		if n.IsNumber() {
			return writeVerbatim(w, n)
		}
		unscaled, err := base64Of(n)
		if err != nil {
			return err
		}
		return w.Decimal(unscaled, scale)
	}}, nil
}

// writeVariableDecimal writes {"scale": 2, "value": "BNI="} as 12.34.
func writeVariableDecimal(w *writer, n source.Node) error {
	scale, scaleErr := integerOf(n.Get("scale"))
	unscaled, err := base64Of(n.Get("value"))
	if scaleErr != nil || err != nil {
		return misfit(n, "a decimal with a scale and a value")
	}
	return w.Decimal(unscaled, scale)
}

func connectStruct(described source.Node, debezium bool) (*connectType, error) {
	var names, keys []string
	var shapes []transcode.Shape
	var fields []*connectType
	byName := map[string]int{}
	for f := range described.Elements {
		name := string(f.Get("field").Text())
		t, err := compileConnect(f, debezium)
		if _, twice := byName[name]; twice {
			err = errors.New("appears twice")
		}
		if err != nil {
			return nil, inField(name, err)
		}
		byName[name] = len(names)
		names = append(names, name)
		keys = append(keys, transcode.KeyText(name))
		shapes = append(shapes, t.Shape)
		fields = append(fields, t)
	}

	return &connectType{transcode.StructShape(names, shapes), func(w *writer, n source.Node) error {
		if !n.IsObject() {
			return misfit(n, "an object")
		}
		if err := w.Open('{'); err != nil {
			return err
		}
		depth := w.Depth
		for name, member := range n.Members {
			i, ok := byName[string(name)]
			if !ok {
				return fmt.Errorf("field %.60q is not in the record's schema", name)
			}
			if err := fields[i].writeNext(w, keys[i], member); err != nil {
				return transcode.InMember(depth, names[i], err)
			}
		}
		w.Close('}')
		return nil
	}}, nil
}

func connectArray(items source.Node, debezium bool) (*connectType, error) {
	elem, err := compileConnect(items, debezium)
	if err != nil {
		return nil, err
	}
	return &connectType{transcode.ListShape(elem.Shape), func(w *writer, n source.Node) error {
		return writeArray(w, n, elem.write)
	}}, nil
}

func writeArray(w *writer, n source.Node, write func(*writer, source.Node) error) error {
	if !n.IsArray() {
		return misfit(n, "an array")
	}
	if err := w.Open('['); err != nil {
		return err
	}
	for elem := range n.Elements {
		if err := w.Next(""); err != nil {
			return err
		}
		if err := write(w, elem); err != nil {
			return err
		}
	}
	w.Close(']')
	return nil
}

// connectMap compiles a map. Its values are objects if the keys are strings, and arrays of pairs otherwise.
func connectMap(s source.Node, debezium bool) (*connectType, error) {
	key, err := compileConnect(s.Get("keys"), debezium)
	if err != nil {
		return nil, err
	}
	value, err := compileConnect(s.Get("values"), debezium)
	if err != nil {
		return nil, err
	}

	writePair := func(w *writer, n source.Node) error {
		pair := slices.Collect(n.Elements)
		if len(pair) != 2 {
			return misfit(n, "a key and a value")
		}
		err := errors.Join(w.Open('{'), key.writeNext(w, `"key":`, pair[0]), value.writeNext(w, `"value":`, pair[1]))
		w.Close('}')
		return err
	}
	return &connectType{transcode.MapShape(key.Shape, value.Shape), func(w *writer, n source.Node) error {
		if !n.IsObject() {
			return writeArray(w, n, writePair)
		}
		if err := w.Open('{'); err != nil {
			return err
		}
		for name, member := range n.Members {
			if err := value.writeNext(w, transcode.KeyText(string(name)), member); err != nil {
				return err
			}
		}
		w.Close('}')
		return nil
	}}, nil
}
