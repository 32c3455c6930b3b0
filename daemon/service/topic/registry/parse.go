package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/twmb/avro"
)

// parsed is a valid schema.
type parsed interface {
	// normalized returns a form that is the same for all spellings of the schema.
	normalized() ([]byte, error)

	// reads returns an error unless the schema can read all data of writer, which has the same type.
	reads(writer parsed) error
}

func parse(s *decode.Schema) (parsed, error) {
	switch s.Type {
	case decode.AvroSchema:
		schema, err := decode.ParseAvro(s)
		return avroSchema{schema}, err
	case decode.ProtobufSchema:
		file, err := decode.ParseProtobuf(s)
		return protobufSchema{file}, err
	case decode.JSONSchema:
		return parseJSONSchema(s)
	}
	return nil, fmt.Errorf("schemaType %.40q is not AVRO, PROTOBUF or JSON", s.Type)
}

type avroSchema struct{ *avro.Schema }

// normalized keeps defaults, logical types and comments, unlike Avro's canonical form.
func (s avroSchema) normalized() ([]byte, error) {
	root := s.Root()
	splitNames(root)
	rebuilt, err := root.Schema()
	if err != nil {
		return nil, err
	}
	tree, err := parseJSON(rebuilt.String())
	if err != nil {
		return nil, err
	}
	return json.Marshal(tree)
}

// splitNames spells the name a.B as the name B in the namespace a.
func splitNames(n *avro.SchemaNode) {
	if n == nil {
		return
	}
	if dot := strings.LastIndex(n.Name, "."); dot >= 0 {
		n.Namespace = n.Name[:dot]
		n.Name = n.Name[dot+1:]
	}
	for i := range n.Fields {
		splitNames(&n.Fields[i].Type)
	}
	for i := range n.Branches {
		splitNames(&n.Branches[i])
	}
	splitNames(n.Items)
	splitNames(n.Values)
}

func (s avroSchema) reads(writer parsed) error {
	return avro.CheckCompatibility(writer.(avroSchema).Schema, s.Schema)
}

// parseJSON keeps the digits of numbers.
func parseJSON(text string) (tree any, err error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&tree); err != nil {
		return nil, err
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, errors.New("text follows the JSON value")
	}
	return tree, nil
}
