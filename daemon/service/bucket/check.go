package bucket

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// maxAttributeBytes limits the text of an object besides its key: metadata, tags and headers.
const maxAttributeBytes = 32 << 10

var errTooLarge = fault.Errorf(fault.InvalidArgument, "a single PUT is limited to %d GiB", wire.MaxPutBytes>>30).
	WithHint("use a multipart upload")

var clientOps = []wire.ObjectOp{
	wire.PutObject, wire.DeleteObject, wire.SetTags, wire.SetRetention, wire.SetLegalHold, wire.CreateUpload,
	wire.PutPart, wire.CompleteUpload, wire.AbortUpload, wire.RenameObject, wire.SetMetadata,
}

// checkChanges validates a client's changes, whose content has size bytes, and sets their Object.Size.
func checkChanges(changes []wire.ObjectChange, size int64) error {
	switch {
	case len(changes) == 0 || len(changes) > wire.MaxObjectChanges:
		return fault.Errorf(fault.InvalidArgument, "the call has %d changes; want 1 to %d",
			len(changes), wire.MaxObjectChanges)
	case size > 0 && (len(changes) > 1 || (changes[0].Op != wire.PutObject && changes[0].Op != wire.PutPart)):
		return fault.Errorf(fault.InvalidArgument, "only a single put or part can have content")
	case size > wire.MaxPutBytes:
		return errTooLarge
	}
	for i := range changes {
		changes[i].Object.Size = size
		if problem := problemOf(&changes[i]); problem != "" {
			return fault.Errorf(fault.InvalidArgument, "object %.100q: %s", changes[i].Object.Key, problem)
		}
	}
	return nil
}

func problemOf(c *wire.ObjectChange) string {
	o := &c.Object
	switch {
	case !slices.Contains(clientOps, c.Op):
		return "the operation is unknown"
	case !isKey(o.Key) || (c.Op == wire.RenameObject && !isKey(c.From)):
		return "a key has 1 to 1,024 bytes, and no NUL byte"
	case c.Op == wire.RenameObject && (c.From == o.Key || c.Version != nil):
		return "a rename moves the current version to another key"
	case attributeBytes(o) > maxAttributeBytes:
		return "its metadata, tags and headers exceed 32 KiB"
	case c.Op == wire.PutPart && (c.Part < 1 || c.Part > wire.MaxParts):
		return "a part number is from 1 to 10,000"
	case c.Op == wire.CompleteUpload && len(o.Parts) == 0:
		return "an upload needs at least one part"
	case !isMode(o.Retention.Mode) || (o.Retention.Mode == "") != o.Retention.Until.IsZero() ||
		o.Retention.Until.UTC().Year() > 9999:
		return "a retention needs the mode GOVERNANCE or COMPLIANCE, and a date before the year 10000"
	case o.LegalHold != wire.HoldOn && o.LegalHold != wire.HoldOff && (o.LegalHold != "" || c.Op == wire.SetLegalHold):
		return "a legal hold is ON or OFF"
	}
	return ""
}

func isKey(key string) bool {
	return key != "" && len(key) <= wire.MaxKeyBytes && !strings.ContainsRune(key, 0)
}

func isMode(mode string) bool {
	return mode == "" || mode == wire.Governance || mode == wire.Compliance
}

func attributeBytes(o *wire.Object) int {
	n := len(o.ETag) + len(o.ContentType) + len(o.Checksum.Algorithm) + len(o.Checksum.Type) + len(o.Checksum.Value)
	for _, m := range []map[string]string{o.Metadata, o.Tags, o.Headers} {
		n += pairBytes(m)
	}
	return n
}

func pairBytes(m map[string]string) (n int) {
	for key, value := range m {
		n += 8 + len(key) + len(value)
	}
	return n
}
