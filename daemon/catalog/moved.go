package catalog

import (
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
)

// This file forwards the names that have moved to the parts, until their callers are updated.

// CheckText is base.CheckText.
//
//go:fix inline
func CheckText(what string, text string, limit int) error {
	return base.CheckText(what, text, limit)
}

// MaxIDBytes is base.MaxIDBytes.
//
//go:fix inline
const MaxIDBytes = base.MaxIDBytes

// FeatureGate is protocols.FeatureGate.
//
//go:fix inline
type FeatureGate = protocols.FeatureGate

// Gates is protocols.Gates.
//
//go:fix inline
type Gates = protocols.Gates

// Protocol is protocols.Protocol.
//
//go:fix inline
type Protocol = protocols.Protocol

// ProtocolRange is protocols.ProtocolRange.
//
//go:fix inline
type ProtocolRange = protocols.ProtocolRange

// BuildProtocols is protocols.BuildProtocols.
//
//go:fix inline
func BuildProtocols() protocols.ProtocolRange {
	return protocols.BuildProtocols()
}

// ParseProtocolRange is protocols.ParseProtocolRange.
//
//go:fix inline
func ParseProtocolRange(text string) (s protocols.ProtocolRange, err error) {
	return protocols.ParseProtocolRange(text)
}

// OldestProtocol is protocols.OldestProtocol.
//
//go:fix inline
const OldestProtocol = protocols.OldestProtocol

// NewestProtocol is protocols.NewestProtocol.
//
//go:fix inline
const NewestProtocol = protocols.NewestProtocol

// PurgedKeysProtocol is protocols.PurgedKeysProtocol.
//
//go:fix inline
const PurgedKeysProtocol = protocols.PurgedKeysProtocol

// NewSegmentID is base.NewSegmentID.
//
//go:fix inline
func NewSegmentID(epoch base.Epoch, n uint32) base.SegmentID {
	return base.NewSegmentID(epoch, n)
}

// ParseSegmentID is base.ParseSegmentID.
//
//go:fix inline
func ParseSegmentID(s string) (base.SegmentID, error) {
	return base.ParseSegmentID(s)
}
