package rights

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

const maxMasks = 1000

// MaskOf returns the mask of a tag.
func (s *State) MaskOf(tag string) (objdef.Mask, bool) {
	i := slices.IndexFunc(s.Masks, func(m objdef.Mask) bool { return m.Tag == tag })
	if i < 0 {
		return objdef.Mask{}, false
	}
	return s.Masks[i], true
}

// CreateMask adds a mask. A replaced mask keeps its key, so that hashes that were exported earlier still match.
func (s *State) CreateMask(c objdef.CreateMask) error {
	if err := s.CheckRoles(slices.Concat(c.Except, TestedRoles(c.Using))...); err != nil {
		return err
	}
	for _, old := range s.Masks {
		switch {
		case old.Name == c.Name && c.Replace:
			c.Key = old.Key
		case old.Name == c.Name:
			return invalid("mask %q already exists", c.Name).WithState(fault.DuplicateObject).
				WithHint("CREATE OR REPLACE MASK")
		case old.Tag == c.Tag:
			return invalid("tag %q already has the mask %q", c.Tag, old.Name).
				WithHint("CREATE OR REPLACE MASK %s", old.Name)
		}
	}

	s.Masks = append(withoutMatches(s.Masks, func(m objdef.Mask) bool { return m.Name == c.Name }), c.Mask)
	if c.Using == nil || len(s.Masks) > maxMasks {
		return invalid("a mask needs an expression, and the cluster may have %d masks", maxMasks)
	}
	return nil
}

// DropMasks removes masks.
func (s *State) DropMasks(c objdef.DropNames) error {
	for _, name := range c.Names {
		before := len(s.Masks)
		s.Masks = withoutMatches(s.Masks, func(m objdef.Mask) bool { return m.Name == name })
		if len(s.Masks) == before && !c.IfExists {
			return invalid("mask %q does not exist", name).WithState(fault.UndefinedObject).WithHint("SHOW MASKS")
		}
	}
	return nil
}

// CheckMasks rejects two masks on one column of a table. Inherited tags do not count, because a view must not keep the
// owners of its sources from tagging them; its column is null instead. rules may be nil.
func (s *State) CheckMasks(table string, rules *wire.Rules) error {
	if rules == nil {
		return nil
	}
	first := map[int32]string{}
	for _, tag := range rules.Tags {
		m, masked := s.MaskOf(tag.Name)
		if !masked || tag.IsInherited {
			continue
		}
		if first[tag.Field] != "" {
			return invalid("a column of table %q would have two masks, %q and %q", table, first[tag.Field], m.Name).
				WithHint("SHOW TAGS ON %s", naming.SQLName(table))
		}
		first[tag.Field] = m.Name
	}
	return nil
}
