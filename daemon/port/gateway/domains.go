package gateway

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

// domains are the gateway's own host names, longest first. With the domain s3.example.com, the virtual host
// photos.s3.example.com addresses the bucket photos.
type domains []string

func domainsOf(cfg Config) domains {
	all := append(splitDomains(cfg.Domains), "localhost")
	if public, err := url.Parse(cfg.URL); err == nil && public.Host != "" {
		all = append(all, hostName(public.Host))
	}
	slices.SortFunc(all, func(a, b string) int { return len(b) - len(a) })
	return all
}

func splitDomains(list string) []string {
	return strings.Fields(strings.ReplaceAll(strings.ToLower(list), ",", " "))
}

var domainName = regexp.MustCompile(`^[a-z0-9_-]+(\.[a-z0-9_-]+)*$`)

func checkDomains(list string) error {
	for _, name := range splitDomains(list) {
		if !domainName.MatchString(name) {
			return fault.Errorf(fault.InvalidArgument, "%q is not a valid gateway domain", name).
				WithHint("write it like s3.example.com, without a scheme, a port or a wildcard")
		}
	}
	return nil
}

// hostName returns a Host header in canonical form, without its port.
func hostName(host string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: host}).Hostname()), ".")
}

// bucketOf returns the bucket that a Host header addresses, or "". isOwn is false for a host outside all domains.
func (d domains) bucketOf(host string) (bucket string, isOwn bool) {
	name := hostName(host)
	for _, domain := range d {
		if name == domain {
			return "", true
		}
		if bucket, isBelow := strings.CutSuffix(name, "."+domain); isBelow {
			return bucket, true
		}
	}
	return "", false
}
