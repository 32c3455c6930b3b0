package postgres

import (
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Upper estimates of the memory that a message needs while it is answered, in bytes.
const (
	translatedTokenBytes = 256      // the translation copies and indexes the tokens in each pass
	parameterBytes       = 512      // each parameter is an array
	valueGrowth          = 64       // for each byte of a parameter, as in {1e99,1e99,…}
	copyBytes            = 24 << 20 // a COPY FROM
)

// maxNesting limits the depth of brackets, because the translation is recursive. The node's limit is the same.
const maxNesting = 1000

// reserve waits for the memory to answer a message. The caller must call release.
func (s *session) reserve(m pgproto3.FrontendMessage) (release func(), err error) {
	bytes := 0
	switch m := m.(type) {
	case *pgproto3.Query:
		bytes, err = textMemory(m.String)
	case *pgproto3.Parse:
		bytes, err = textMemory(m.Query)
	case *pgproto3.Bind:
		bytes = s.statements[m.PreparedStatement].memory()
		for _, v := range m.Parameters {
			bytes += valueGrowth * len(v)
		}
	case *pgproto3.Describe:
		bytes = max(s.statements[m.Name].memory(), s.portals[m.Name].memory())
	case *pgproto3.Execute:
		bytes = s.portals[m.Portal].memory()
	}
	if err != nil {
		return nil, err
	}
	return s.server.cfg.Memory.Statement(s.ctx, s.user, int64(bytes))
}

// textMemory estimates the memory of statements without allocating it, and rejects deep nesting.
func textMemory(text string) (int, error) {
	bytes := 8 * len(text)
	depth := 0
	for t := range syntax.Scan(text) {
		bytes += translatedTokenBytes
		depth = max(0, depth+t.Nesting())
		if depth > maxNesting {
			return 0, errorf(tooComplex, "the statement is nested more than %d levels deep", maxNesting).
				WithHint("split it, for example with WITH")
		}
	}
	return bytes, nil
}

func (p *prepared) memory() int {
	if p == nil {
		return 0
	}
	return p.size + translatedTokenBytes*len(p.statement.Tokens) + parameterBytes*len(p.parameters)
}

func (p *portal) memory() int {
	if p == nil {
		return 0
	}
	return 8*p.size + translatedTokenBytes*len(p.statement.Tokens)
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
