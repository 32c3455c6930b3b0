package catalog

import "errors"

// takeStorage decodes a Raft snapshot record for a node, disk, placement group or stripe.
func (d *stateDecoder) takeStorage(r stateRecord) error {
	if err := d.finishTable(); err != nil {
		return err
	}
	top := &d.s.Topology
	switch {
	case r.Node != nil:
		return top.LoadNode(r.Node)
	case r.Disk != nil:
		return top.LoadDisk(r.Disk)
	case r.Group != nil:
		return top.LoadGroup(*r.Group, d.s.index)
	case r.Files != nil:
		return d.takeFiles(r.Files)
	case r.Incomplete != 0:
		return top.LoadIncomplete(r.Incomplete)
	}
	return top.LoadGarbage(*r.Garbage)
}

func (d *stateDecoder) takeFiles(encoded []byte) error {
	if d.hasFiles {
		return errors.New("the files record is a duplicate")
	}
	d.hasFiles = true
	return d.s.manifests.Decode(encoded, d.s.codeFileMaps)
}
