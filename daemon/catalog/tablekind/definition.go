package tablekind

import (
	"cmp"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// Requested returns the kind that the name and the options of a definition ask for, which is never that of a companion.
// It is the only place that derives a kind: the catalog stores the result, after Traits.CheckDefinition.
func Requested(name string, o wire.TableOptions) wire.TableKind {
	return cmp.Or(kindOfOptions(o), kindOfReservedName(name), wire.KindTable)
}

func kindOfOptions(o wire.TableOptions) wire.TableKind {
	switch {
	case o.View != nil:
		return wire.KindMaterializedView
	case o.Bucket != nil:
		return wire.KindBucket
	case o.Topic.Format == wire.TopicRaw:
		return wire.KindTopic
	case o.Topic.Format != "":
		return wire.KindTypedTopic
	}
	return ""
}

func kindOfReservedName(name string) wire.TableKind {
	switch {
	case name == naming.BucketTable(naming.UploadsBucket):
		return wire.KindBucket
	case naming.IsTemporary(name):
		return wire.KindTemporary
	case naming.IsSystemTable(name):
		return wire.KindSystem
	case naming.IsSyncState(name):
		return wire.KindSyncState
	}
	return ""
}

// Complete adds the kind's fixed columns, keys and default options to the definition of a new table.
func (k *Traits) Complete(c wire.CreateTable) (wire.CreateTable, error) {
	c.Options.RetainFor = cmp.Or(c.Options.RetainFor, k.retainFor)
	if k.layout == nil {
		return c, nil
	}
	return k.layout(c)
}

// Define returns the definition of a companion of this kind, given the name and the options of its parent.
func (k *Traits) Define(parent string, o wire.TableOptions) wire.CreateTable {
	c := wire.CreateTable{Name: parent + k.Suffix, Options: wire.TableOptions{Scheme: o.Scheme, Tier: o.Tier}}
	k.define(&c, o)
	return c
}

// CheckDefinition rejects a name or options that a table of this kind cannot have. It also rejects an unknown kind.
func (k *Traits) CheckDefinition(name string, o wire.TableOptions) error {
	if err := k.checkIdentity(name, o); err != nil {
		return err
	}
	if k.checkName != nil {
		if err := k.checkName(name); err != nil {
			return err
		}
	}
	if o.Topic.Format == "" && o.Topic != (wire.TopicOptions{}) {
		return fault.Errorf(fault.InvalidArgument, "the table has options of a topic, but is not a topic").
			WithHint("CREATE TABLE name WITH (topic = 'raw', …)")
	}
	if o.Changes != "" {
		if err := k.Check(name, AddFeed); err != nil {
			return err
		}
		if err := checkFeedOption(o); err != nil {
			return err
		}
	}
	if k.checkOptions == nil {
		return nil
	}
	return k.checkOptions(o)
}

// checkIdentity rejects a definition that asks for another kind, as a damaged backup may do.
func (k *Traits) checkIdentity(name string, o wire.TableOptions) error {
	hasCompanionName := k.IsCompanion() && strings.HasSuffix(name, k.Suffix)
	isViewOrBucket := o.View != nil || o.Bucket != nil
	if hasCompanionName && !isViewOrBucket {
		return nil
	}
	if k.Kind != Requested(name, o) {
		return fault.Errorf(fault.InvalidArgument, "the kind of table %q is unknown, or contradicts its definition",
			name)
	}
	if reserved := kindOfReservedName(name); reserved != "" && reserved != k.Kind {
		return fault.Errorf(fault.InvalidArgument, "table %q cannot be a %s, because %s",
			name, k.noun(), Of(reserved).reason).
			WithHint("use another name or schema")
	}
	return nil
}

// noun returns the kind in words, such as "typed topic".
func (k *Traits) noun() string { return strings.ReplaceAll(string(k.Kind), "_", " ") }

// CheckBecomes rejects an ALTER TABLE that would turn a table into a kind that it cannot become.
func (k *Traits) CheckBecomes(name string, next wire.TableKind) error {
	if next == k.Kind || next == k.becomes {
		return nil
	}
	return fault.Errorf(fault.Unsupported, "the kind of table %q cannot be changed from %q to %q",
		name, k.noun(), Of(next).noun()).
		WithState(fault.WrongObjectType).
		WithHint("create a new table; CREATE TABLE … AS SELECT copies the rows")
}

// CheckAlterOptions rejects a change of options that depends on the old options. changed has only the new values.
func (k *Traits) CheckAlterOptions(name string, old, changed wire.TableOptions) error {
	if k.checkAlter == nil {
		return nil
	}
	return k.checkAlter(name, old, changed)
}

// ForClone returns a table's options without those that ask for a kind, because a clone is an ordinary table.
func ForClone(o wire.TableOptions) wire.TableOptions {
	o.Topic = wire.TopicOptions{}
	o.Bucket = nil
	o.View = nil
	o.ForeignKeys = nil // a copy must not block changes of the referenced tables
	return o
}
