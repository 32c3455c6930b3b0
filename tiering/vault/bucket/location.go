package bucket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/tarnlake/tarn/api/fault"
)

// bucketAddress is a parsed bucket address.
type bucketAddress struct {
	bucket   string
	folder   string // without leading and trailing slashes
	endpoint string // host and port
	secure   bool
	region   string // empty: discovered from the server
}

const (
	awsEndpoint = "s3.amazonaws.com"
	example     = "s3://BUCKET/FOLDER?endpoint=https://HOST:PORT&region=REGION"
	environment = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, where the node runs"
)

// parseAddress parses an s3:// vault address. Its errors do not quote the address, because it may contain a password.
func parseAddress(address string) (at bucketAddress, err error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "s3" || u.Host == "" {
		return at, invalidAddress("the bucket address is malformed")
	}
	if u.User != nil {
		return at, secretInAddress()
	}
	if err := s3utils.CheckValidBucketName(u.Host); err != nil {
		return at, invalidAddress("bucket %q: %w", u.Host, err)
	}

	at = bucketAddress{
		bucket:   u.Host,
		folder:   strings.Trim(path.Clean("/"+u.Path), "/"),
		endpoint: awsEndpoint,
		secure:   true,
	}
	if at.folder == "" {
		return at, invalidAddress("the address of bucket %s names no folder", at.bucket)
	}

	options, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return at, invalidAddress("the query parameters of s3://%s/%s are malformed", at.bucket, at.folder)
	}
	for name, values := range options {
		switch name {
		case "endpoint":
			err = at.setEndpoint(values[0])
		case "region":
			at.region = values[0]
		default:
			err = unknownOption(name)
		}
		if err != nil {
			return at, err
		}
	}
	return at, nil
}

func (at *bucketAddress) setEndpoint(text string) error {
	u, err := url.Parse(text)
	if err == nil && u.User != nil {
		return secretInAddress()
	}
	if err != nil || !isServerURL(u) {
		return invalidAddress("the endpoint of bucket %s is not of the form https://HOST:PORT", at.bucket)
	}
	at.endpoint = u.Host
	at.secure = u.Scheme == "https"
	return nil
}

// isServerURL reports whether u names an HTTP or HTTPS server, without a path or a query.
func isServerURL(u *url.URL) bool {
	isHTTP := u.Scheme == "https" || u.Scheme == "http"
	hasPath := strings.Trim(u.Path, "/") != ""
	return isHTTP && u.Host != "" && !hasPath && u.RawQuery == ""
}

func invalidAddress(format string, args ...any) error {
	return fault.Errorf(fault.InvalidArgument, format, args...).WithHint(example)
}

func secretInAddress() error {
	return fault.Errorf(fault.InvalidArgument,
		"a bucket address must not contain credentials, because it appears in logs and process lists").
		WithHint(environment)
}

func unknownOption(name string) error {
	lower := strings.ToLower(name)
	for _, word := range []string{"key", "secret", "token", "password"} {
		if strings.Contains(lower, word) {
			return secretInAddress()
		}
	}
	return invalidAddress("unknown bucket option %q", name)
}

// server returns the server's name for messages.
func (at bucketAddress) server() string {
	if at.secure {
		return "https://" + at.endpoint
	}
	return "http://" + at.endpoint
}

// connect returns an S3 client with credentials. It sends nothing to the server. Its idle connections end with ctx.
func connect(
	ctx context.Context, at bucketAddress, clock storeClock, keys *credentials.Credentials,
) (*minio.Client, error) {
	transport, err := minio.DefaultTransport(at.secure)
	if err != nil {
		return nil, err
	}
	transport.DialContext = clock.dial
	transport.ResponseHeaderTimeout = 0 // connections have their own idle timeout
	context.AfterFunc(ctx, transport.CloseIdleConnections)

	client, err := minio.New(at.endpoint, &minio.Options{
		Creds:      keys,
		Secure:     at.secure,
		Region:     at.region,
		Transport:  transport,
		MaxRetries: 1, // minio's retries would reread a body that the previous connection may still be reading
	})
	if err != nil {
		return nil, invalidAddress("bucket %s at %s: %w", at.bucket, at.server(), err)
	}
	if _, err := client.GetCreds(); err != nil {
		return nil, fault.Errorf(fault.Unauthenticated, "bucket %s: %w", at.bucket, err).WithHint(environment)
	}
	return client, nil
}

// credentialChain takes the credentials of the first provider that has some. A credentials.Chain would discard the
// errors of its providers, and send unsigned requests.
type credentialChain struct {
	credentials.Provider // the last that was tried; it knows the expiry
	providers            []credentials.Provider
}

func newCredentialChain() *credentialChain {
	providers := []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}}
	if os.Getenv("AWS_PROFILE") == "" { // the machine's role must not stand in for another identity
		// The timeout is short, because machines outside AWS have no metadata service.
		providers = append(providers, &credentials.IAM{Client: &http.Client{Timeout: 5 * time.Second}})
	}
	return &credentialChain{providers[0], providers}
}

var errNoCredentials = errors.New("this machine has no credentials")

// RetrieveWithCredContext implements credentials.Provider.
func (k *credentialChain) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	failure := errNoCredentials
	if profile := os.Getenv("AWS_PROFILE"); profile != "" {
		failure = fmt.Errorf("%w in profile %q, and role_arn is not supported", failure, profile)
	}
	for _, provider := range k.providers {
		k.Provider = provider
		value, err := provider.RetrieveWithCredContext(c)
		if err == nil && value.AccessKeyID != "" && value.SecretAccessKey != "" {
			return value, nil
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			// A parser's error quotes its line after a colon, and the line may have a secret.
			reason, _, _ := strings.Cut(withoutURL(err).Error(), ": ")
			failure = fmt.Errorf("%w; %s", failure, reason)
		}
	}
	return credentials.Value{}, failure
}

// Retrieve implements credentials.Provider.
func (k *credentialChain) Retrieve() (credentials.Value, error) {
	return k.RetrieveWithCredContext(nil)
}
