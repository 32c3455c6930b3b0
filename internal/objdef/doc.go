// Package objdef has the definitions of the objects that no action creates: views, schemas, tasks, roles, masks and
// replicas. SQL statements are lowered to them, and the catalog stores them, so their JSON is part of the disk format.
package objdef
