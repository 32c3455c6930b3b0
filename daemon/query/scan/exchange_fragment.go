package scan

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/contain"
)

// Fragment is a request to another node to scan some segments of a snapshot. It is plain data.
type Fragment struct {
	Format int             `json:"format"` // see compat.ScanFragment
	Table  catalog.TableID `json:"table"`
	// catalog log index at planning time; the node must have applied it
	Index  uint64          `json:"index"`
	Query  expr.Query      `json:"query"`            // with a pinned version, and segments in table order
	Yield  Yield           `json:"yield"`            // must match what the node derives from the query
	Pages  format.Features `json:"pages,omitempty"`  // accepted features of stored pages, see pageBlock
	Memory int64           `json:"memory,omitempty"` // the caller's max_memory

	// The two rounds of a query with bm25; see rank_statistics.go of package scan.
	Counts     bool    `json:"counts,omitempty"`
	Statistics []int64 `json:"statistics,omitempty"`

	request []byte // the bytes of the request
}

// Yield says what a node returns for its share of a distributed scan: rows, sorted rows, top-N candidates or partial
// aggregates.
type Yield string

// Result kinds. Their values are part of the protocol between nodes and must not change.
const (
	YieldRows   Yield = "rows"   // result rows in table order, at most LIMIT + OFFSET
	YieldSorted Yield = "sorted" // result rows with their sort keys, sorted
	YieldTop    Yield = "top"    // candidates for ORDER BY with LIMIT, sorted, with the columns that the output needs
	YieldGroups Yield = "groups" // groups and the states of their aggregates
)

// MaxFragment is the maximum size of a scan request to another node, in bytes: enough for about a million segments.
const MaxFragment = 32 << 20

// sharedScan is a plan as the exchange sees it, on the coordinator or on a node that responds to a fragment.
type sharedScan struct {
	request  Fragment           // the fields that are the same for all fragments, without Format and Index
	segments []*catalog.Segment // in table order
	columns  *arrow.Schema      // of the rows that nodes send, without the sort columns
	groups   *aggregate.Plan    // for YieldGroups

	run        producer
	runSuspect producer // runs in the pool for queries that may have crashed a node; see ErrNodeLost
}

// producer scans segments on this node, and calls put for each chunk of the result until that fails. Chunks and errors
// refer to a segment by its index in segments.
type producer func(ctx context.Context, segments []*catalog.Segment, put func(chunk) error) error

// restrictedTo returns a copy of s that scans the given segments.
func (s *sharedScan) restrictedTo(segments []*catalog.Segment) *sharedScan {
	part := *s
	part.segments = segments
	return &part
}

// fragment returns the request that asks another node to scan the segments of s.
func (s *sharedScan) fragment(index uint64) *Fragment {
	f := s.request
	f.Format = compat.ScanFragment.Version
	f.Index = index
	f.Query.Segments = eval.Convert(s.segments, func(seg *catalog.Segment) string { return seg.ID.String() })
	return &f
}

func (s *sharedScan) isSorted() bool {
	return s.request.Yield == YieldSorted || s.request.Yield == YieldTop
}

// Bytes returns the request as JSON, which ParseFragment reads. It fails with LIMIT_EXCEEDED
// above MaxFragment.
func (s *Fragment) Bytes() ([]byte, error) {
	b, err := json.Marshal(s)
	if err == nil && len(b) > MaxFragment {
		err = fault.Errorf(fault.LimitExceeded,
			"the scan request for %d segments on one node has %d bytes; the limit is %d",
			len(s.Query.Segments), len(b), MaxFragment).
			WithHint("narrow the filter to fewer segments")
	}
	return b, err
}

// ParseFragment parses an untrusted scan request from another node. It checks the syntax; the planner checks the
// request against the catalog.
func ParseFragment(request []byte) (*Fragment, error) {
	s := &Fragment{request: request}
	if len(request) > MaxFragment {
		return nil, badFragment("%d bytes; the limit is %d", len(request), MaxFragment)
	}

	in := json.NewDecoder(bytes.NewReader(request))
	in.DisallowUnknownFields() // this node would ignore a field that changes the result
	err := in.Decode(s)
	if err := compat.ScanFragment.Check(s.Format); err != nil { // it explains an unknown field
		return nil, err
	}
	if err != nil {
		return nil, badFragment("%w", err)
	}

	if s.Format < 1 {
		return nil, badFragment("no format version")
	}

	if in.More() {
		return nil, badFragment("unexpected trailing data")
	}

	if err := expr.Check(&s.Query); err != nil {
		return nil, badFragment("%w", err)
	}

	if s.Query.At.Version <= 0 || len(s.Query.Segments) == 0 {
		return nil, badFragment("the version or the segment list is missing")
	}

	return s, nil
}

// badFragment returns the error for a request that no node of this version sends.
func badFragment(format string, args ...any) error {
	return fault.Errorf(fault.InvalidArgument, "invalid scan fragment: "+format, args...).
		WithHint("run the same version of tarn on all nodes")
}

// respond calls plan, runs the scan that it returns, and calls send for each result frame, of at most MaxFrame bytes.
// send may retain the frames. A scan error is sent in the last frame, so respond returns only errors of send.
func (s *Fragment) respond(ctx context.Context, send func(frame []byte) error, plan func() (*sharedScan, error)) error {
	out := &frameWriter{send: send}
	err := contain.Call("a scan", func() error {
		scan, err := plan()
		if err != nil {
			return err
		}
		if err := out.begin(s.request, scan.request.Query.At.Version); err != nil {
			return err
		}
		return scan.run(ctx, scan.segments, out.chunk)
	})
	if out.failed != nil {
		return out.failed
	}
	return out.end(err)
}
