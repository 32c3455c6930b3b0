package catalog

import (
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// trustRecord is the Raft snapshot record for the cluster id, the certificate authorities, the gossip keys, the S3 root
// secret and the identity provider.
type trustRecord struct {
	Cluster    string    `json:"cluster"`
	CAs        []auth.CA `json:"cas"`
	GossipKeys [][]byte  `json:"gossip_keys"`

	Rotation auth.Rotation  `json:"rotation,omitempty"`
	S3Root   []byte         `json:"s3_root,omitempty"`
	Provider *wire.Provider `json:"provider,omitempty"`
}

func (e *stateEncoder) trust(t auth.State) {
	if t.Cluster == "" {
		return
	}

	e.put(stateRecord{Trust: &trustRecord{t.Cluster, t.CAs, t.GossipKeys, t.Rotation, t.S3Root, t.Provider}})
	for _, id := range slices.Sorted(maps.Keys(t.Joins)) {
		j := t.Joins[id]
		e.put(stateRecord{Join: &j})
	}

	for _, id := range slices.Sorted(maps.Keys(t.Tokens)) {
		a := t.Tokens[id]
		e.put(stateRecord{Token: &a})
	}

	for _, serial := range slices.Sorted(maps.Keys(t.Certificates)) {
		c := t.Certificates[serial]
		e.put(stateRecord{Certificate: &c})
	}
}

// takeTrust decodes a Raft snapshot record for the cluster's keys, a token or a client certificate.
func (d *stateDecoder) takeTrust(r stateRecord) error {
	t := &d.s.trust
	if (t.Cluster == "") != (r.Trust != nil) {
		return errTrust
	}
	switch {
	case r.Trust != nil:
		*t = auth.State{
			Cluster:    r.Trust.Cluster,
			CAs:        r.Trust.CAs,
			GossipKeys: r.Trust.GossipKeys,
			Rotation:   r.Trust.Rotation,
			S3Root:     r.Trust.S3Root,
			Provider:   r.Trust.Provider,
		}
		return base.CheckText("cluster id", t.Cluster, base.MaxIDBytes)
	case r.Join != nil:
		return takeNew(&t.Joins, r.Join.ID, *r.Join)
	case r.Token != nil:
		return takeNew(&t.Tokens, r.Token.ID, *r.Token)
	}
	return takeNew(&t.Certificates, r.Certificate.Serial, *r.Certificate)
}

var errTrust = fault.Errorf(fault.Corrupt, "the record with the cluster's CAs and keys is missing or repeated")

// takeNew adds a decoded token or certificate to a map, which it creates if necessary. It rejects empty and duplicate
// keys.
func takeNew[V any](m *map[string]V, key string, v V) error {
	if _, exists := (*m)[key]; exists || key == "" {
		return fault.Errorf(fault.Corrupt, "entry %q of the cluster's tokens and certificates is empty or a duplicate",
			key)
	}
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[key] = v
	return nil
}
