package owner

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
)

// A message is the tag of its handler, the header as one line of JSON, and the body.

// answer carries the owner's error in the message, so that it cannot be mistaken for a network error.
type answer[Result any] struct {
	Result Result       `json:"result,omitzero"`
	Err    *fault.Error `json:"error,omitempty"`
}

func encodeMessage(tag byte, header any, body []byte) ([]byte, error) {
	line, err := json.Marshal(header)
	if err != nil {
		return nil, err
	}
	return slices.Concat([]byte{tag}, line, []byte{'\n'}, body), nil
}

// Receive is the owner's side of Commit. It passes the header and the body of a message to commit, and returns the
// answer for the Transport. The body shares the memory of the message. A malformed message is not accepted.
func Receive[Header, Result any](
	message []byte, commit func(header *Header, body []byte) (Result, error),
) ([]byte, error) {
	line, body, isComplete := bytes.Cut(message, []byte{'\n'})
	var header Header
	if !isComplete || len(line) == 0 || json.Unmarshal(line[1:], &header) != nil {
		return nil, nil
	}

	result, err := commit(&header, body)
	if err != nil {
		return json.Marshal(answer[Result]{Err: fault.FromError(err)})
	}
	return json.Marshal(answer[Result]{Result: result})
}

func decodeAnswer[Result any](node string, encoded []byte) (none Result, _ error) {
	var a answer[Result]
	if err := json.Unmarshal(encoded, &a); err != nil {
		return none, noAnswer(node)
	}
	if a.Err != nil {
		return none, a.Err
	}
	return a.Result, nil
}
