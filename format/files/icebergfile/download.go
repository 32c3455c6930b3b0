package icebergfile

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
)

// fileStore opens the files of a table, on an S3 server or on this machine.
type fileStore struct {
	ctx        context.Context
	properties map[string]string
	server     *minio.Client // nil until connected
}

func isURL(address string) bool {
	return strings.Contains(address, "://") || strings.HasPrefix(address, "file:")
}

type localFile struct {
	*os.File
	size int64
}

func (f localFile) Size() int64 { return f.size }

// open opens a file of the table. It downloads an object whole, because all its columns are read.
func (s *fileStore) open(address string) (_ source.File, err error) {
	var file *os.File
	switch scheme, path, _ := strings.Cut(address, ":"); {
	case !isURL(address):
		file, err = os.Open(address)
	case scheme == "file":
		file, err = os.Open(path)
	case scheme == "s3" || scheme == "s3a" || scheme == "s3n":
		file, err = s.download(strings.TrimPrefix(path, "//"))
		if err != nil {
			return nil, fault.Errorf(fault.BadInput, "%s: %v", address, err).
				WithHint("check AWS_ENDPOINT_URL and the AWS credentials, or set --iceberg-property s3.endpoint=URL")
		}
	default:
		return nil, fault.Errorf(fault.Unsupported,
			"%s: tarn ingest reads Iceberg tables only from S3 and from local files", address).
			WithHint("copy the table's directory to this machine, and name the metadata file of the copy")
	}
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "%s: %v", address, err)
	}
	size, err := file.Seek(0, io.SeekEnd)
	return localFile{file, size}, err
}

// download copies an object to a temporary file without a name.
func (s *fileStore) download(path string) (*os.File, error) {
	server, err := s.s3()
	if err != nil {
		return nil, err
	}
	bucket, key, _ := strings.Cut(path, "/")
	object, err := server.GetObject(s.ctx, bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	defer object.Close()

	file, err := os.CreateTemp("", "tarn-iceberg-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		file.Close()
		return nil, err
	}
	if _, err := io.Copy(file, object); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// s3 returns an S3 client. It uses the properties, and falls back to the AWS environment variables and credentials
// file.
func (s *fileStore) s3() (*minio.Client, error) {
	if s.server != nil {
		return s.server, nil
	}

	p := s.properties
	endpoint, err := url.Parse(cmp.Or(p["s3.endpoint"], os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil {
		return nil, err
	}
	options := &minio.Options{
		Secure: endpoint.Scheme == "https",
		Region: cmp.Or(p["s3.region"], p["client.region"], os.Getenv("AWS_REGION")),
	}
	options.Creds = credentials.NewChainCredentials([]credentials.Provider{
		&credentials.EnvAWS{}, &credentials.FileAWSCredentials{},
	})
	if id := p["s3.access-key-id"]; id != "" {
		options.Creds = credentials.NewStaticV4(id, p["s3.secret-access-key"], p["s3.session-token"])
	}
	if p["s3.path-style-access"] == "true" {
		options.BucketLookup = minio.BucketLookupPath
	}
	s.server, err = minio.New(endpoint.Host, options)
	return s.server, err
}
