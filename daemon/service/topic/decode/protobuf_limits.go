package decode

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/types/descriptorpb"
)

// The Protobuf compiler cannot be interrupted. It recurses into brackets and into the parts of an option's name, and
// stores the full name of each field.
const (
	maxProtobufDepth     = 100
	maxProtobufNameBytes = 1000 // with the package and the enclosing messages
)

// parseProtobufText parses a .proto file that is within the limits.
func parseProtobufText(path, text string) (protocompile.SearchResult, error) {
	if err := checkProtobufDepth(text); err != nil {
		return protocompile.SearchResult{}, err
	}
	tree, err := parser.Parse(path, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	unlinked, err := parser.ResultFromAST(tree, false, reporter.NewHandler(nil))
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	return protocompile.SearchResult{AST: tree}, checkProtobufNames(unlinked.FileDescriptorProto())
}

// protobufFreeText matches comments and string literals, also if they are not terminated.
var protobufFreeText = regexp.MustCompile(`//.*|/\*(?s:.*?)(\*/|$)|"(\\.|[^"\\\n])*"?|'(\\.|[^'\\\n])*'?`)

func checkProtobufDepth(text string) error {
	brackets := 0
	dots := 0 // in the current name
	for _, c := range protobufFreeText.ReplaceAllString(text, "") {
		switch c {
		case '{', '[', '<':
			brackets++
		case '}', ']', '>':
			brackets = max(0, brackets-1)
		case '.':
			dots++
		case ';', ',', '=', ':':
			dots = 0
		}
		if brackets+dots > maxProtobufDepth {
			return fmt.Errorf("the Protobuf schema is nested more than %d levels deep", maxProtobufDepth)
		}
	}
	return nil
}

func checkProtobufNames(file *descriptorpb.FileDescriptorProto) error {
	longest := longestTypeName(file.MessageType, file.EnumType)
	for _, s := range file.Service {
		longest = max(longest, len(s.GetName()))
	}
	if len(file.GetPackage())+longest > maxProtobufNameBytes {
		return fmt.Errorf("a name in the Protobuf schema has more than %d bytes", maxProtobufNameBytes)
	}
	return nil
}

// longestTypeName returns the length of the longest name among some types and the types inside them.
func longestTypeName(
	messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto,
) (longest int) {
	for _, m := range messages {
		longest = max(longest, len(m.GetName())+1+longestTypeName(m.NestedType, m.EnumType))
	}
	for _, e := range enums {
		longest = max(longest, len(e.GetName()))
	}
	return longest
}
