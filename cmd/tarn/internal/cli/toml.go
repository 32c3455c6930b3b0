package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/tarnlake/tarn/api/fault"
)

// readTOML decodes a configuration file with the given valid keys into a struct.
func readTOML(ctx context.Context, term *terminal, path string, into any, keys []string) error {
	f, err := term.openInput(ctx, path)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "configuration: %w", err)
	}
	defer f.Close()
	if err := toml.NewDecoder(f).DisallowUnknownFields().Decode(into); err != nil {
		return configError(path, err, keys)
	}
	return nil
}

func configError(path string, err error, keys []string) error {
	var unknown *toml.StrictMissingError
	if errors.As(err, &unknown) && len(unknown.Errors) > 0 {
		first := unknown.Errors[0]
		line, _ := first.Position()
		key := strings.Join(first.Key(), ".")
		return fault.Errorf(fault.InvalidArgument, "%s:%d: unknown key %q%s",
			path, line, key, fault.DidYouMean(key, keys)).
			WithHint("valid keys: %s", strings.Join(keys, ", "))
	}
	var syntax *toml.DecodeError
	if errors.As(err, &syntax) {
		line, column := syntax.Position()
		reason := strings.TrimPrefix(syntax.Error(), "toml: ")
		shown := syntax.String()
		if strings.Contains(reason, "struct field") {
			expected := cmp.Or(tomlTypes[reason[strings.LastIndexByte(reason, ' ')+1:]], "a quoted string")
			shown = strings.ReplaceAll(shown, reason, "expected "+expected)
			reason = fmt.Sprintf("the value of %s must be %s", strings.Join(syntax.Key(), "."), expected)
		}
		if slices.Contains(keys, "source") { // the excerpt could show the source's password
			return fault.Errorf(fault.InvalidArgument, "%s:%d:%d: %s", path, line, column, reason)
		}
		return fault.Errorf(fault.InvalidArgument, "%s:%d:%d: %s\n%s", path, line, column, reason, shown)
	}
	return fault.Errorf(fault.InvalidArgument, "%s: %w", path, err)
}

// tomlTypes describes the Go types of configuration keys, other than strings.
var tomlTypes = map[string]string{
	"[]string": "a list of quoted strings",
	"int":      "a whole number",
	"bool":     "true or false",
}
