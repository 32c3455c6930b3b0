package topic

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/internal/share"
)

const groupPrefix = "group/"

// Limits for the offsets of consumer groups.
const (
	MaxGroupBytes    = 240  // of a group id
	MaxMetadataBytes = 1024 // of an offset's metadata

	// in a topic; the other positions are reserved for its partitions
	maxGroupOffsets = catalog.MaxTopicPositions - 5000
)

// Offset is a consumer group's committed offset in a partition. Its JSON is the value of a position.
type Offset struct {
	Group     string    `json:"-"`
	Partition int32     `json:"-"`
	Committed time.Time `json:"-"`

	Offset   int64  `json:"offset"`
	Metadata []byte `json:"metadata,omitempty"`
	// who committed first; only this user and administrators can change the offset
	User string `json:"user,omitempty"`
}

// Offsets returns the committed offsets of a group, or of all groups if group is "".
func (t *Topic) Offsets(group string) (all []Offset) {
	prefix := groupPrefix
	if group != "" {
		prefix = prefixOf(group)
	}
	for _, p := range t.view.TableStore.PositionsWith(t.Table.ID, prefix) {
		if o, ok := parseOffset(p); ok && (group == "" || o.Group == group) {
			all = append(all, o)
		}
	}
	return all
}

// Offset returns the committed offset of a group in a partition.
func (t *Topic) Offset(group string, partition int32) (_ Offset, found bool) {
	return parseOffset(t.position(prefixOf(group), partition))
}

func prefixOf(group string) string { return groupPrefix + group + "/" }

func parseOffset(p wire.Position) (Offset, bool) {
	name := strings.TrimPrefix(p.Name, groupPrefix)
	cut := max(0, strings.LastIndexByte(name, '/'))
	partition, err := strconv.ParseInt(strings.TrimPrefix(name[cut:], "/"), 10, 32)
	o := Offset{Group: name[:cut], Partition: int32(partition), Committed: p.Moved}
	ok := err == nil && json.Unmarshal([]byte(p.Value), &o) == nil
	return o, ok
}

// MayStartGroup reports whether the caller may be the first member of a group: it has no committed offsets, or some are
// the caller's.
func MayStartGroup(ctx context.Context, view *catalog.State, group string) bool {
	isFree := true
	for _, t := range All(auth.AsNode(context.Background()), view, access.Describe) {
		for _, o := range t.Offsets(group) {
			if MayActFor(ctx, o.User) {
				return true
			}
			isFree = false
		}
	}
	return isFree
}

// OffsetChanges collects changes of one group's offsets for one commit; see Service.CommitOffsets.
type OffsetChanges struct {
	Group string

	moves []catalog.MovePosition
	index map[offsetKey]int       // in moves
	room  map[catalog.TableID]int // the number of offsets that the caller may add
}

type offsetKey struct {
	table     catalog.TableID
	partition int32
}

// Set adds a new offset for a partition. A nil offset deletes the committed offset.
func (c *OffsetChanges) Set(ctx context.Context, t *Topic, partition int32, to *Offset) error {
	move := t.move(prefixOf(c.Group), partition, 0)
	move.To = ""
	owner := Offset{User: share.CallerOf(ctx).User}
	if move.From != "" {
		_ = json.Unmarshal([]byte(move.From), &owner) // a damaged value is replaced
	}
	if c.index == nil {
		c.index = map[offsetKey]int{}
		c.room = map[catalog.TableID]int{}
	}

	switch {
	case !MayActFor(ctx, owner.User):
		return code.Errorf(code.GroupAuthorizationFailed, "the offsets of consumer group %q belong to another user",
			c.Group)
	case to == nil && move.From == "":
		return nil
	case to == nil:
	case len(to.Metadata) > MaxMetadataBytes:
		return code.Errorf(code.OffsetMetadataTooLarge, "the metadata of an offset has more than %d bytes",
			MaxMetadataBytes)
	case move.From == "" && !c.reserve(t, owner.User):
		return code.Errorf(code.InvalidCommitOffsetSize,
			"topic %q has too many committed offsets; delete unused consumer groups", t.Name)
	default:
		// these types always have JSON
		value, _ := json.Marshal(Offset{Offset: to.Offset, Metadata: to.Metadata, User: owner.User})
		move.To = string(value)
	}
	c.add(offsetKey{t.Table.ID, partition}, move)
	return nil
}

// reserve reports whether a user may add an offset to a topic. A user gets at most half of the limit, so that other
// users have room.
func (c *OffsetChanges) reserve(t *Topic, user string) bool {
	room, known := c.room[t.Table.ID]
	if !known {
		own := 0
		for _, o := range t.Offsets("") {
			if o.User == user {
				own++
			}
		}
		room = min(maxGroupOffsets/2-own, maxGroupOffsets-t.view.TableStore.PositionCount(t.Table.ID))
	}
	c.room[t.Table.ID] = room - 1
	return room > 0
}

// add adds a move, unless it changes nothing: idle consumers repeat their commits. The last move of a partition wins.
func (c *OffsetChanges) add(key offsetKey, move catalog.MovePosition) {
	if i, repeated := c.index[key]; repeated {
		c.moves[i] = move
	} else if move.From != move.To {
		c.index[key] = len(c.moves)
		c.moves = append(c.moves, move)
	}
}

// CommitOffsets applies changes atomically. The error is fault.Conflict if an offset was changed concurrently.
func (s *Service) CommitOffsets(ctx context.Context, c *OffsetChanges) error {
	return s.Move(ctx, c.moves...)
}

// MayActFor reports whether the caller is the given user or an administrator. The user "" is the owner of a node
// without logins, whose consumer groups anyone may take over.
func MayActFor(ctx context.Context, user string) bool {
	return user == "" || user == share.CallerOf(ctx).User || auth.HasRole(ctx, auth.Admin)
}
