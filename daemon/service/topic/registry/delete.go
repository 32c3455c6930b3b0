package registry

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/subjects"
)

// managed returns the subject in the path, if it has versions that the caller may delete.
func (c *call) managed() (subjects.Subject, error) {
	subject := c.state.Subject(c.PathValue("subject"))
	err := cmp.Or(c.checkManages(subject.Name), c.checkWritable(subject))
	if err == nil && len(subject.Versions) == 0 {
		err = noSubject(subject.Name)
	}
	return subject, err
}

func (c *call) deleteSubject() (any, error) {
	subject, err := c.managed()
	versions := subject.Live()
	switch permanent := c.flag("permanent"); {
	case err != nil:
		return nil, err
	case permanent && len(versions) > 0:
		return nil, errorf(subjectNotSoftDeleted, "Subject '%s' was not deleted first before being permanently deleted",
			subject.Name)
	case permanent:
		versions = subject.Versions
	case len(versions) == 0:
		return nil, errorf(subjectSoftDeleted,
			"Subject '%s' was soft deleted. Set permanent=true to delete permanently", subject.Name)
	}
	subject.Config = subjects.Config{}
	return numbersOf(versions), c.delete(subject, versions)
}

func (c *call) deleteVersion() (any, error) {
	subject, err := c.managed()
	if err != nil {
		return nil, err
	}
	permanent := c.flag("permanent")
	v, err := c.choose(subject.Versions)
	if live := subject.Live(); !permanent && len(live) > 0 && c.PathValue("version") == "latest" {
		v = live[len(live)-1]
	}

	switch {
	case err != nil:
		return nil, err
	case permanent && !v.Deleted:
		return nil, errorf(versionNotSoftDeleted,
			"Subject '%s' Version %d was not deleted first before being permanently deleted", subject.Name, v.Number)
	case !permanent && v.Deleted:
		return nil, errorf(versionSoftDeleted,
			"Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently",
			subject.Name, v.Number)
	}
	return v.Number, c.delete(subject, []subjects.Version{v})
}

// delete soft-deletes live versions, or removes soft-deleted versions.
func (c *call) delete(subject subjects.Subject, versions []subjects.Version) error {
	permanent := versions[0].Deleted
	for _, v := range versions {
		if len(c.importers(subject.Name, v, permanent)) > 0 {
			return errorf(referenceExists, "other schemas refer to version %d of subject %q; delete them first",
				v.Number, subject.Name)
		}
	}

	var kept []subjects.Version
	for _, v := range subject.Versions {
		isChosen := slices.Contains(versions, v)
		if !isChosen || !permanent {
			kept = append(kept, subjects.Version{Number: v.Number, ID: v.ID, Deleted: v.Deleted || isChosen})
		}
	}
	subject.Versions = kept

	action := "delete"
	if permanent {
		action = "purge"
	}
	return c.commit(
		subjects.Edit{Subject: &subject}, action, fmt.Sprintf("versions %.500s", fmt.Sprint(numbersOf(versions))),
	)
}
