package duck

/*
void tarnBindToken(void *);
void tarnHasToken(void *, void *, void *);
*/
import "C"

import (
	"fmt"
	"unsafe"

	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// registerHasToken registers has_token(text, word), with the tokenizer of the text index.
func (d *DB) registerHasToken() error {
	f := duckdb.CreateScalarFunction()
	defer duckdb.DestroyScalarFunction(&f)
	text := duckdb.CreateLogicalType(duckdb.TypeVarchar)
	defer duckdb.DestroyLogicalType(&text)
	boolean := duckdb.CreateLogicalType(duckdb.TypeBoolean)
	defer duckdb.DestroyLogicalType(&boolean)

	duckdb.ScalarFunctionSetName(f, "has_token")
	duckdb.ScalarFunctionAddParameter(f, text)
	duckdb.ScalarFunctionAddParameter(f, text)
	duckdb.ScalarFunctionSetReturnType(f, boolean)
	duckdb.ScalarFunctionSetBind(f, C.tarnBindToken)
	duckdb.ScalarFunctionSetFunction(f, C.tarnHasToken)
	if duckdb.RegisterScalarFunction(d.convert, f) == duckdb.StateError {
		return fmt.Errorf("cannot register the function has_token in DuckDB")
	}
	return nil
}

// tokenOf returns the only token in the second argument of has_token.
func tokenOf(word string) (string, error) {
	tokens := index.Words(word)
	if len(tokens) != 1 {
		return "", fmt.Errorf("has_token searches for one word, but %s has %d", syntax.QuoteText(word), len(tokens))
	}
	return tokens[0], nil
}

// tarnBindToken rejects an invalid constant word before any row is read, as the node's engine does.
//
//export tarnBindToken
func tarnBindToken(p unsafe.Pointer) {
	info := duckdb.BindInfo{Ptr: p}
	if err := contain.Call(inCallback, func() error { return bindToken(info) }); err != nil {
		duckdb.ScalarFunctionBindSetError(info, err.Error())
	}
}

func bindToken(info duckdb.BindInfo) error {
	word := duckdb.ScalarFunctionBindGetArgument(info, 1)
	defer duckdb.DestroyExpression(&word)
	if word.Ptr == nil || !duckdb.ExpressionIsFoldable(word) {
		return nil
	}

	var client duckdb.ClientContext
	duckdb.ScalarFunctionGetClientContext(info, &client)
	defer duckdb.DestroyClientContext(&client)
	var value duckdb.Value
	defer duckdb.DestroyValue(&value)
	if takeError(duckdb.ExpressionFold(client, word, &value)) != nil || duckdb.IsNullValue(value) {
		return nil
	}

	_, err := tokenOf(duckdb.GetVarchar(value))
	return err
}

//export tarnHasToken
func tarnHasToken(info, in, out unsafe.Pointer) {
	run := func() error { return hasToken(duckdb.DataChunk{Ptr: in}, duckdb.Vector{Ptr: out}) }
	if err := contain.Call(inCallback, run); err != nil {
		duckdb.ScalarFunctionSetError(duckdb.FunctionInfo{Ptr: info}, err.Error())
	}
}

func hasToken(in duckdb.DataChunk, out duckdb.Vector) (err error) {
	rows := int(duckdb.DataChunkGetSize(in))
	texts := duckdb.DataChunkGetVector(in, 0)
	words := duckdb.DataChunkGetVector(in, 1)
	textValues := vectorOf[duckString](texts, rows)
	wordValues := vectorOf[duckString](words, rows)
	hasText := validityOf(texts, rows)
	hasWord := validityOf(words, rows)

	duckdb.VectorEnsureValidityWritable(out)
	hasResult := validityOf(out, rows)
	results := vectorOf[bool](out, rows)

	var word, token string
	for i := range rows {
		if !hasText.isValid(i) || !hasWord.isValid(i) {
			hasResult.setNull(i)
			continue
		}
		if token == "" || wordValues[i].text() != word {
			word = wordValues[i].text()
			token, err = tokenOf(word)
		}
		if err != nil {
			return err
		}
		results[i] = index.HasWord(textValues[i].text(), token)
	}
	return nil
}
