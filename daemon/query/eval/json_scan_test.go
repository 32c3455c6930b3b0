package eval

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

// TestJSONGrammar compares with encoding/json on random sequences of tokens, whether a value is skipped or searched.
func TestJSONGrammar(t *testing.T) {
	tokens := strings.Split(`{|}|[|]|[|]|,|:|"a"|"a":|{"a":|"\n"|"\|"|1|0|-|.|e|true|null| |[12,|"abcdéfghi|`+"\x01",
		"|")
	trailingComma := regexp.MustCompile(`([^\[{, ]) *, *([\]}])`)
	rng := rand.New(rand.NewPCG(1, 1))
	valid := 0
	for range 100_000 {
		var text string
		for range rng.IntN(8) {
			text += tokens[rng.IntN(len(tokens))]
		}

		want := json.Valid([]byte(trailingComma.ReplaceAllString(trailingComma.ReplaceAllString(text, "$1$2"), "$1$2")))
		for _, steps := range [][]jsonStep{nil, {{"a", byKey}}, {{index: 0}, {index: 1}}} {
			if _, ok := (&jsonPath{steps: steps}).find(text); ok != want {
				t.Fatalf("%s at %v: valid: %v; want %v", text, steps, ok, want)
			}
		}
		valid += int(Bit(want))
	}
	if valid < 1000 {
		t.Errorf("%d documents were valid; want at least 1,000", valid)
	}
}

func TestDeepJSON(t *testing.T) {
	const depth = 1 << 20
	inner := strings.Repeat("[", depth) + strings.Repeat("]", depth)
	got, ok := (&jsonPath{steps: []jsonStep{{"a", byKey}}}).find(`{"a": ` + inner + "}")
	if !ok || normalJSON(got) != inner {
		t.Errorf("got %d bytes, valid: %v; want %d bytes", len(got), ok, len(inner))
	}
}
