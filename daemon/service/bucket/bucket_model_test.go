package bucket_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
)

// modelVersion is a version in the reference model of a bucket.
type modelVersion struct {
	id       int64
	content  string
	isMarker bool
}

// bucketModel is the reference model of versioning, as the Amazon S3 User Guide describes it.
type bucketModel struct {
	versioning string
	keys       map[string][]modelVersion // the newest first
}

func (m *bucketModel) current(key string) (modelVersion, bool) {
	if all := m.keys[key]; len(all) > 0 && !all[0].isMarker {
		return all[0], true
	}
	return modelVersion{}, false
}

func (m *bucketModel) remove(key string, id int64) {
	m.keys[key] = slices.DeleteFunc(m.keys[key], func(v modelVersion) bool { return v.id == id })
}

// apply applies a change whose result has assigned a version id, and returns the expected refusal.
func (m *bucketModel) apply(c wire.ObjectChange, content string, id int64) wire.Refusal {
	key := c.Object.Key
	_, exists := m.current(key)
	switch {
	case c.Version != nil && !slices.ContainsFunc(m.keys[key], func(v modelVersion) bool { return v.id == *c.Version }):
		return wire.NoSuchVersion
	case c.Version != nil:
		m.remove(key, *c.Version)
		return ""
	case c.If.Absent && exists:
		return wire.PreconditionFailed
	}
	if m.versioning != wire.VersioningEnabled {
		id = 0
		m.remove(key, 0)
	}
	if c.Op == wire.PutObject || m.versioning != "" {
		m.keys[key] = slices.Insert(m.keys[key], 0, modelVersion{id, content, c.Op == wire.DeleteObject})
	}
	return ""
}

func (m *bucketModel) list(req wire.ListObjects) (entries, prefixes []string) {
	for _, key := range slices.Sorted(maps.Keys(m.keys)) {
		versions := m.keys[key]
		if _, exists := m.current(key); req.Of == "" && exists {
			versions = versions[:1]
		} else if req.Of == "" {
			continue
		}
		rest, matches := strings.CutPrefix(key, req.Prefix)
		dir, _, isBelow := strings.Cut(rest, req.Delimiter)
		for i, v := range versions {
			if matches && isBelow && req.Delimiter != "" {
				prefixes = append(prefixes, req.Prefix+dir+req.Delimiter)
			} else if matches {
				entries = append(
					entries, fmt.Sprint(key, " ", v.id, len(v.content), v.isMarker, i == 0 && req.Of != ""),
				)
			}
		}
	}
	return entries, slices.Compact(prefixes)
}

func randomKey(rng *rand.Rand, pieces int) (key string) {
	for range pieces {
		key += []string{"a", "/", "é", strings.Repeat("z", 70)}[rng.IntN(4)]
	}
	return key
}

func (m *bucketModel) randomChange(rng *rand.Rand) wire.ObjectChange {
	c := buckettest.Change(wire.DeleteObject, randomKey(rng, 1+rng.IntN(3)))
	switch versions := m.keys[c.Object.Key]; rng.IntN(5) {
	case 0:
	case 1:
		c.Version = new(int64)
		if len(versions) > 0 {
			*c.Version = versions[rng.IntN(len(versions))].id
		}
	default:
		c.Op = wire.PutObject
		c.If.Absent = rng.IntN(4) == 0
	}
	return c
}

// step applies a PUT with content, or several changes that share a commit.
func (m *bucketModel) step(b buckettest.Bucket, rng *rand.Rand) {
	changes := []wire.ObjectChange{m.randomChange(rng)}
	var results []wire.ObjectResult
	content := ""
	if changes[0].Op == wire.PutObject {
		content = fmt.Sprint(rng.Uint64())
		results = append(results, b.Write(changes[0], []byte(content)))
	} else {
		for range rng.IntN(12) {
			changes = append(changes, m.randomChange(rng))
		}
		results = kit.Must(b.Client.ChangeObjects(b.T.Context(), buckettest.Name, changes...))
	}
	for i, c := range changes {
		if want := m.apply(c, content, results[i].Object.Version); results[i].Refusal != want {
			b.T.Fatalf("%+v: got the refusal %q; want %q", c, results[i].Refusal, want)
		}
	}
}

func (m *bucketModel) checkListing(b buckettest.Bucket, rng *rand.Rand) {
	req := wire.ListObjects{
		Of:        []string{"", wire.ListVersions}[rng.IntN(2)],
		Prefix:    randomKey(rng, rng.IntN(2)),
		Delimiter: randomKey(rng, rng.IntN(3)),
		Limit:     1 + rng.IntN(30),
	}
	objects, prefixes := b.List(req)
	var got []string
	for _, o := range objects {
		got = append(got, fmt.Sprint(o.Key, " ", o.Version, o.Size, o.IsDeleteMarker, o.IsLatest))
	}
	if want, wantPrefixes := m.list(req); !slices.Equal(got, want) || !slices.Equal(prefixes, wantPrefixes) {
		b.T.Fatalf("%+v:\ngot  %q %q\nwant %q %q", req, got, prefixes, want, wantPrefixes)
	}
}

// TestBucketFollowsItsModel applies random changes in each state of versioning, beside merges.
func TestBucketFollowsItsModel(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	rng := rand.New(rand.NewPCG(1, 2))
	m := &bucketModel{keys: map[string][]modelVersion{}}
	for _, m.versioning = range []string{"", wire.VersioningEnabled, wire.VersioningSuspended, wire.VersioningEnabled} {
		if err := b.Alter(wire.BucketOptions{Versioning: m.versioning}); err != nil {
			t.Fatal(err)
		}
		for range kit.Size(30, 80) {
			m.step(b, rng)
			m.checkListing(b, rng)
		}

		chunks := 0
		for key, versions := range m.keys {
			for _, v := range versions {
				got := b.Get(key, &v.id)
				if got != v.content && !(v.isMarker && got == "["+string(wire.IsDeleteMarker)+"]") {
					t.Errorf("version %d of %q is %q; want %+v", v.id, key, got, v)
				}
				chunks += min(len(v.content), 1)
			}
		}
		wantChunks(r, chunks)
	}
}
