package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
)

func bucketCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{
		Use:   "bucket",
		Short: "Manage buckets of objects",
		Long: `Manage buckets. S3 clients read and write their objects, on the port of
"tarn server --s3". The bucket photos is also the table photos.objects: use that
name for queries, grants, storage policies, change feeds and webhooks.`,
	})
	c.AddCommand(
		bucketCreate(conn, out.terminal),
		bucketList(conn, out),
		bucketShow(conn, out),
		bucketAlter(conn, out.terminal),
		bucketPublish(conn, out.terminal),
		bucketUnpublish(conn, out.terminal),
		bucketDrop(conn, out.terminal),
	)
	return group(c)
}

// bucketFlags are the options of a bucket, as text.
type bucketFlags struct {
	versioning, lock, lifecycle string
	tags                        []string
}

func (b *bucketFlags) addTo(c *cobra.Command) *cobra.Command {
	f := c.Flags()
	f.StringVar(&b.versioning, "versioning", "", "`STATE` enabled or suspended")
	f.StringVar(&b.lock, "object-lock", "", "`LOCK` on, or a default retention such as governance:30d or "+
		"compliance:7y; enables versioning, and cannot be turned off")
	f.StringVar(&b.lifecycle, "lifecycle", "", "`FILE` all lifecycle rules, as a JSON array; none removes them")
	f.StringArrayVar(&b.tags, "tag", nil,
		"`KEY=VALUE` a tag; may be repeated, and replaces all earlier tags; none removes them")
	_ = c.RegisterFlagCompletionFunc("versioning", oneOf("enabled", "suspended"))
	return c
}

func (b *bucketFlags) parse() (o wire.BucketOptions, err error) {
	o.Versioning = map[string]string{
		"enabled":   wire.VersioningEnabled,
		"suspended": wire.VersioningSuspended,
	}[strings.ToLower(b.versioning)]
	if o.Versioning == "" && b.versioning != "" {
		return o, fault.Errorf(fault.InvalidArgument, "--versioning %q is not enabled or suspended", b.versioning)
	}
	if b.lock != "" {
		o.Versioning = cmp.Or(o.Versioning, wire.VersioningEnabled)
		o.ObjectLock, err = parseObjectLock(b.lock)
	}
	if err == nil && b.lifecycle != "" {
		o.Lifecycle, err = readLifecycle(b.lifecycle)
	}
	if err == nil && b.tags != nil {
		o.Tags, err = parseTags(b.tags)
	}
	return o, err
}

var defaultRetention = regexp.MustCompile(`^(?:on|(governance|compliance):(?:(\d{1,5})d|(\d{1,3})y))$`)

func parseObjectLock(text string) (*wire.DefaultRetention, error) {
	found := defaultRetention.FindStringSubmatch(strings.ToLower(text))
	if found == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "--object-lock %q is neither on nor a mode with days or years",
			text).
			WithHint("--object-lock governance:30d, or compliance:7y")
	}
	lock := &wire.DefaultRetention{Mode: strings.ToUpper(found[1])}
	lock.Days, _ = strconv.Atoi(found[2]) // 0 if it is absent
	lock.Years, _ = strconv.Atoi(found[3])
	return lock, nil
}

func readLifecycle(path string) ([]wire.LifecycleRule, error) {
	rules := []wire.LifecycleRule{}
	if path == "none" {
		return rules, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "--lifecycle: %w", err)
	}
	defer f.Close()
	d := json.NewDecoder(f)
	d.DisallowUnknownFields()
	if err := d.Decode(&rules); err != nil || rules == nil || d.More() {
		return nil, fault.Errorf(fault.BadInput, "--lifecycle %s is not one JSON array of rules: %v",
			path, cmp.Or[any](err, "it has another value")).
			WithHint("tarn bucket alter --help")
	}
	return rules, nil
}

func parseTags(pairs []string) (map[string]string, error) {
	tags := map[string]string{}
	if slices.Equal(pairs, []string{"none"}) {
		return tags, nil
	}
	for _, pair := range pairs {
		key, value, found := strings.Cut(pair, "=")
		if _, repeated := tags[key]; !found || key == "" || repeated {
			return nil, fault.Errorf(fault.InvalidArgument, "--tag %q is not KEY=VALUE with a new key", pair).
				WithHint("--tag team=design")
		}
		tags[key] = value
	}
	return tags, nil
}

func bucketCreate(conn *connection, term *terminal) *cobra.Command {
	var options bucketFlags
	return options.addTo(nameCommand(conn, "create NAME", "Create a bucket",
		"  tarn bucket create photos\n  tarn bucket create invoices --object-lock compliance:10y",
		func(ctx context.Context, n *rpc.Client, name string) error {
			o, err := options.parse()
			if err == nil {
				err = rpc.Do(ctx, n, wire.ActionCreateBucket, wire.AlterBucket{Name: name, Options: o})
			}
			if err != nil {
				return err
			}
			return term.printDone("bucket %s is created; its table is %s",
				name, sql.FormatTableName(naming.BucketTable(name)))
		}))
}

func bucketAlter(conn *connection, term *terminal) *cobra.Command {
	var options bucketFlags
	c := options.addTo(nameCommand(conn, "alter NAME", "Change the options of a bucket",
		"  tarn bucket alter photos --versioning enabled --tag team=design\n"+
			"  tarn bucket alter photos --lifecycle rules.json",
		func(ctx context.Context, n *rpc.Client, name string) error {
			o, err := options.parse()
			if err == nil && o.Versioning == "" && o.Lifecycle == nil && o.Tags == nil {
				err = fault.Errorf(fault.InvalidArgument, "no option specified for bucket %s", name).
					WithHint("tarn bucket alter --help")
			}
			if err == nil {
				err = rpc.Do(ctx, n, wire.ActionAlterBucket, wire.AlterBucket{Name: name, Options: o})
			}
			if err != nil {
				return err
			}
			return term.printDone("bucket %s is altered", name)
		}))
	c.Long = `Change the options of a bucket. The file of --lifecycle replaces all rules:

  [{"prefix": "tmp/", "expire_days": 7, "noncurrent_days": 30},
   {"transitions": [{"days": 90, "storage_class": "STANDARD_IA"}]}]

A rule may also have id, disabled, tags, larger_than, smaller_than, expire_date,
expire_delete_markers, newer_noncurrent and abort_upload_days.`
	return c
}

func bucketList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the buckets",
		Example: "  tarn bucket list",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionListBuckets, wire.None{})
			if err != nil {
				return err
			}
			type row = wire.Bucket
			s := list.Buckets
			isRestricted := func(r row) bool { return r.Restricted }
			return out.printList(
				texts("bucket", s, func(r row) string { return r.Name }),
				nullWhere(s, isRestricted, numbers("objects", s, func(r row) int64 { return r.Objects })),
				nullWhere(s, isRestricted, sizes("bytes", s, func(r row) int64 { return r.Bytes })),
				texts("versioning", s, func(r row) string { return r.Options.Versioning }),
				texts("object_lock", s, func(r row) string { return r.Options.LockText() }),
				texts("public", s, row.PublicText),
				times("created", s, func(r row) time.Time { return r.Created }),
			)
		}),
	})
}

func bucketShow(conn *connection, out *output) *cobra.Command {
	return out.reportFlag(nameCommand(conn, "show NAME", "Show the size and options of a bucket",
		"  tarn bucket show photos\n  tarn bucket show photos --output json",
		func(ctx context.Context, n *rpc.Client, name string) error {
			b, err := rpc.Call(ctx, n, wire.ActionGetBucket, wire.BucketName{Name: name, CountDeleted: true})
			if err != nil {
				return err
			}
			return out.printMessage(b, func() error { return out.printPairs(bucketSettings(b)) })
		}))
}

func bucketSettings(b wire.Bucket) []pair {
	objects := fmt.Sprint(b.Objects)
	stored := bytesize.Format(b.Bytes) + ", with noncurrent versions and uploads"
	deleted := bytesize.Format(b.DeletedBytes) + " of deleted or replaced content, not yet reclaimed"
	if b.Restricted {
		objects = "hidden, because you may not read all of the bucket"
		stored = ""
		deleted = ""
	}
	all := []pair{
		{"bucket", b.Name}, {"table", naming.BucketTable(b.Name)}, {"created", b.Created.UTC().Format(time.RFC3339)},
		{"objects", objects}, {"stored", stored}, {"deleted", deleted},
		{"versioning", cmp.Or(b.Options.Versioning, "off")}, {"object lock", cmp.Or(b.Options.LockText(), "off")},
		{"public", cmp.Or(b.PublicText(), "off")},
	}
	for _, key := range slices.Sorted(maps.Keys(b.Options.Tags)) {
		all = append(all, pair{"tag", key + "=" + b.Options.Tags[key]})
	}
	for _, rule := range b.Options.Lifecycle {
		text, _ := json.Marshal(rule) // it was decoded from JSON
		all = append(all, pair{"lifecycle rule", string(text)})
	}
	for _, rule := range b.Options.CORS {
		text, _ := json.Marshal(rule) // likewise
		all = append(all, pair{"CORS rule", string(text)})
	}
	return all
}

func bucketPublish(conn *connection, term *terminal) *cobra.Command {
	c := nameCommand(conn, "publish NAME[/PREFIX]", "Let anyone read a bucket or a prefix",
		"  tarn bucket publish photos/avatars/",
		func(ctx context.Context, n *rpc.Client, path string) error {
			name, prefix, _ := strings.Cut(path, "/")
			if err := rpc.Do(ctx, n, wire.ActionPublish, wire.Publish{Bucket: name, Prefix: prefix}); err != nil {
				return err
			}
			return term.printDone("%s/%s* is public", name, prefix)
		})
	c.Long = `Let anyone who reaches a gateway read the current objects of a bucket, or those
whose keys begin with a prefix. Listings, older versions and writes still need a
key. It needs the role admin, and is audited.`
	return c
}

func bucketUnpublish(conn *connection, term *terminal) *cobra.Command {
	return nameCommand(conn, "unpublish NAME[/PREFIX]", "End all public access to a bucket or a prefix",
		"  tarn bucket unpublish photos",
		func(ctx context.Context, n *rpc.Client, path string) error {
			name, prefix, _ := strings.Cut(path, "/")
			req := wire.Publish{Bucket: name, Prefix: prefix, Revoke: true}
			if err := rpc.Do(ctx, n, wire.ActionPublish, req); err != nil {
				return err
			}
			return term.printDone("%s/%s* is private", name, prefix)
		})
}

func bucketDrop(conn *connection, term *terminal) *cobra.Command {
	c := nameCommand(conn, "drop NAME", "Drop an empty bucket", "  tarn bucket drop photos",
		func(ctx context.Context, n *rpc.Client, name string) error {
			if err := rpc.Do(ctx, n, wire.ActionDropBucket, wire.BucketName{Name: name}); err != nil {
				return err
			}
			return term.printDone("bucket %s is dropped", name)
		})
	c.Long = `Drop an empty bucket. "tarn table drop NAME.objects" drops a bucket with its objects,
unless it has object lock, and "tarn table undrop NAME.objects" restores it.`
	return c
}
