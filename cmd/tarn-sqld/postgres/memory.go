package postgres

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Upper estimates of the memory that a message needs while it is answered, in bytes.
const (
	translatedTokenBytes = 256      // the token, and its nodes in the syntax tree and in the translation
	parameterBytes       = 512      // each parameter is an array
	textCopies           = 8        // of a statement or a parameter
	elementBytes         = 160      // of each element in a parameter such as {1,2,3}
	copyBytes            = 24 << 20 // a COPY FROM
)

// maxNesting limits the depth of brackets, because the translation is recursive. The node's limit is the same.
const maxNesting = 1000

// reserve waits for the memory to answer a message, except for that of scan. The caller must call release.
func (s *session) reserve(m pgproto3.FrontendMessage) (release func(), err error) {
	bytes := 0
	switch m := m.(type) {
	case *pgproto3.Bind:
		return s.awaitMemory(s.statements[m.PreparedStatement].memory() + parameterMemory(m.Parameters))
	case *pgproto3.Describe:
		bytes = max(s.statements[m.Name].memory(), s.portals[m.Name].memory())
	case *pgproto3.Execute:
		bytes = s.portals[m.Portal].memory()
	}
	return s.server.cfg.Memory.Statement(s.ctx, s.user, int64(bytes))
}

// parameterMemory estimates the memory for decoding parameters.
func parameterMemory(values [][]byte) (total int) {
	for _, v := range values {
		total += textCopies * len(v)
		if bytes.ContainsAny(v, "{[") {
			total += elementBytes * bytes.Count(v, []byte(","))
		}
	}
	return total
}

// awaitMemory waits for the memory of a statement. It refuses an amount that could end the process.
func (s *session) awaitMemory(bytes int) (release func(), _ error) {
	memory := s.server.cfg.Memory
	if int64(bytes) > memory.Limit()/2 {
		return nil, errorf(limitExceeded, "the statement may need %d MiB of memory", bytes>>20).
			WithHint("send fewer or smaller values at once, or raise %s", budget.Flag)
	}
	return memory.Statement(s.ctx, s.user, int64(bytes))
}

// scan waits for the memory to run a statement, and returns its tokens. Of a long INSERT, these are only the tokens of
// the first part; see inParts. The caller must call release.
func (s *session) scan(text string) (st syntax.Statement, parts *syntax.InsertParts, release func(), err error) {
	if len(text) > longInsertBytes {
		parts = syntax.DivideInsert(text, partSize)
	}
	var needed int
	if parts == nil {
		needed, err = textMemory(text)
	} else {
		needed, err = partsMemory(parts)
	}
	if err != nil {
		return st, nil, nil, err
	}
	release, err = s.awaitMemory(needed)
	if err != nil {
		return st, nil, nil, err
	}

	if parts != nil {
		return syntax.First(parts.Text(0)), parts, release, nil
	}
	return syntax.First(strings.Clone(text)), nil, release, nil // a cursor must not keep the whole message
}

// Limits for the prepared statements and portals of a session, in bytes.
const (
	freeHeld = 8 << 20   // more needs memory from the budget
	maxHeld  = 160 << 20 // it admits the largest statement with a portal
)

// hold changes the size of a statement or portal in the session's account. Only an increase can fail.
func (s *session) hold(size *int, bytes int) error {
	held := s.held + bytes - *size
	if held > freeHeld && s.heldMemory.Lease == nil {
		s.heldMemory = s.sessionMemory()
	}
	if held > freeHeld {
		fits := held <= maxHeld && s.heldMemory.Set(int64(held))
		if !fits && held > s.held {
			return errorf(limitExceeded,
				"there is no memory for %d MiB of prepared statements and cursors in this session", held>>20).
				WithHint("DEALLOCATE ALL")
		}
	} else if s.heldMemory.Lease != nil {
		s.heldMemory.Close()
		s.heldMemory = budget.Rows{}
	}
	s.held = held
	*size = bytes
	return nil
}

// free removes a statement or portal from the session's account.
func (s *session) free(size *int) { _ = s.hold(size, 0) }

// sessionMemory returns an empty lease for memory that only the end of the session can reclaim. It is always busy, so
// it gives way only to other users. The caller must close it.
func (s *session) sessionMemory() budget.Rows {
	memory := s.server.cfg.Memory.Rows(s.user, s.socket.End)
	memory.Busy()
	return memory
}

// textMemory estimates the memory of a statement without allocating it, and rejects one that is too long or deep.
func textMemory(text string) (int, error) {
	if err := sql.CheckSize(text); err != nil {
		refusal := coded(err)
		refusal.code = limitExceeded
		return 0, refusal
	}
	tokens, depth := syntax.Measure(text)
	if depth > maxNesting {
		return 0, errorf(tooComplex, "the statement is nested more than %d levels deep", maxNesting).
			WithHint("split it, for example with WITH")
	}
	tokens += 2 * arrayElements(text)
	return textCopies*escapedBytes(text) + translatedTokenBytes*tokens, nil
}

// partsMemory is textMemory for a long INSERT, which keeps its first part and one other.
func partsMemory(parts *syntax.InsertParts) (int, error) {
	sizes := make([]int, parts.Len())
	for i := range sizes {
		var err error
		sizes[i], err = textMemory(parts.Text(i))
		if err != nil {
			return 0, err
		}
	}
	return sizes[0] + slices.Max(sizes[1:]), nil
}

// escapedBytes returns the size of a text in the JSON of a request to the node.
func escapedBytes(text string) int {
	size := len(text)
	for _, c := range []byte(text) {
		switch {
		case c == '"' || c == '\\' || c == '\n' || c == '\t':
			size++
		case c < ' ' || c == '<' || c == '>' || c == '&':
			size += len(`u003c`)
		}
	}
	return size
}

// arrayElements estimates the elements in strings such as '{1,2,3}', for which the translation builds nodes.
func arrayElements(text string) (count int) {
	if !strings.Contains(text, "{") {
		return 0
	}
	for _, constant := range syntax.Constants(text) {
		content, _ := syntax.StringValue(constant)
		if strings.HasPrefix(strings.TrimSpace(content), "{") && !json.Valid([]byte(content)) {
			count += strings.Count(content, ",")
		}
	}
	return count
}

func (p *prepared) memory() int {
	if p == nil {
		return 0
	}
	return p.size + translatedTokenBytes*p.statement.Len() + parameterBytes*len(p.parameters)
}

func (p *portal) memory() int {
	if p == nil {
		return 0
	}
	withoutTree := p.size - nodeBytes*p.statement.Len() // translatedTokenBytes includes the tree
	text := p.statement.Source()
	escapes := escapedBytes(text) - len(text)
	return textCopies*(withoutTree+escapes) + translatedTokenBytes*(p.statement.Len()+2*arrayElements(text))
}

// evict cancels a portal whose memory other statements need. If the session is still in the portal a second later, it
// is waiting for its client, and is disconnected.
func (p *portal) evict(reason error) {
	p.cancel(coded(reason))
	s := p.session
	time.AfterFunc(time.Second, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.running == p {
			s.socket.End(reason)
		}
	})
}
