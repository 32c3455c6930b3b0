package cluster

import (
	"context"
	"crypto/md5"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/objecthistory"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tellerClient makes transfers in the bank, and audits it.
type tellerClient struct {
	bank    *bankTest
	dialer  func(clientSettings) dialer
	session session // nil: not connected
}

func flightDialer(s clientSettings) dialer {
	return dialFlight(strings.Join(s.addresses(agedlake.NodePort), ","), rpc.WithToken(s.token, s.authority))
}

func postgresDialer(s clientSettings) dialer {
	return dialPostgres(strings.Join(s.addresses(agedlake.PostgresPort), ","), s.token)
}

func (c *tellerClient) connect(ctx context.Context, s clientSettings) error {
	if c.session != nil {
		return nil
	}
	session, err := c.dialer(s)(ctx)
	if err != nil {
		return err
	}
	c.session = session
	return nil
}

func (c *tellerClient) step(ctx context.Context, s clientSettings) error {
	prepare := c.connect
	if rand.IntN(8) == 0 {
		prepare = c.check
	}
	if err := prepare(ctx, s); err != nil {
		return err
	}
	isAutocommit := rand.IntN(2) == 0
	_, err := c.bank.transfer(ctx, c.session, isAutocommit, func(_ int, run func()) { run() })
	return err
}

func (c *tellerClient) check(ctx context.Context, s clientSettings) error {
	if err := c.connect(ctx, s); err != nil {
		return err
	}
	return c.bank.audit(ctx, c.session, "present", time.Now(), time.Time{})
}

func (c *tellerClient) reset(ctx context.Context, s clientSettings) error {
	if err := c.connect(ctx, s); err != nil {
		return err
	}
	return c.bank.reopen(ctx, c.session)
}

func (c *tellerClient) disconnect() {
	if c.session != nil {
		c.session.close()
		c.session = nil
	}
}

// kafkaClient produces distinct records to the topic stream. Offsets must only grow, and the topic must have each
// acknowledged record at its offset, and no record twice.
type kafkaClient struct {
	t            testing.TB
	leader       *kafkatest.Client // nil: not connected
	sent         int
	firstOffset  int64 // of the records since the last reset
	lastOffset   int64
	acknowledged map[string]int64 // offsets by value
}

const workloadTopic = "stream"

func (c *kafkaClient) dial(address, token string) (*kafkatest.Client, error) {
	conn, err := net.DialTimeout("tcp", address, callTimeout)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(callTimeout)) // fails only on a closed connection
	if !strings.HasPrefix(address, "127.") {          // beyond loopback, the port has a self-signed certificate
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	broker := kafkatest.NewClient(c.t, conn)
	if refusal, err := broker.TryLogin(token); err != nil || refusal != code.None {
		conn.Close()
		return nil, fmt.Errorf("logging in at %s: code %d, error %v", address, refusal, err)
	}
	return broker, nil
}

// dialLeader asks a broker for the leader of the topic, as Kafka's clients do.
func (c *kafkaClient) dialLeader(s clientSettings) (*kafkatest.Client, error) {
	seed, err := c.dial(s.ips[0]+agedlake.KafkaPort, s.token)
	if err != nil {
		return nil, err
	}
	defer seed.Conn.Close()
	topics := []kmsg.MetadataRequestTopic{{Topic: new(workloadTopic)}}
	response, err := seed.TryDo(&kmsg.MetadataRequest{Version: 12, Topics: topics})
	if err != nil {
		return nil, err
	}

	metadata := response.(*kmsg.MetadataResponse)
	partitions := metadata.Topics[0].Partitions
	for _, broker := range metadata.Brokers {
		if len(partitions) > 0 && broker.NodeID == partitions[0].Leader {
			return c.dial(net.JoinHostPort(broker.Host, fmt.Sprint(broker.Port)), s.token)
		}
	}
	return nil, fmt.Errorf("the topic has no leader: %+v", metadata.Topics)
}

func (c *kafkaClient) connect(ctx context.Context, s clientSettings) (err error) {
	if c.leader == nil {
		c.leader, err = c.dialLeader(s)
		if err != nil {
			return err
		}
	}
	deadline, _ := ctx.Deadline()
	return c.leader.Conn.SetDeadline(deadline)
}

func (c *kafkaClient) step(ctx context.Context, s clientSettings) error {
	if err := c.connect(ctx, s); err != nil {
		return err
	}
	c.sent++
	value := fmt.Sprintf(`{"id":%d}`, c.sent)
	records := []kmsg.Record{{Value: []byte(value), TimestampDelta64: time.Now().UnixMilli()}}
	response, err := c.leader.TryDo(kafkatest.ProduceRequest(workloadTopic, 0, kafkatest.Anonymous, records))
	if err != nil {
		return err
	}
	outcome := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if outcome.ErrorCode != code.None {
		return fmt.Errorf("producing: code %d", outcome.ErrorCode)
	}

	if outcome.BaseOffset <= c.lastOffset {
		c.t.Errorf("a record has got the offset %d after the offset %d", outcome.BaseOffset, c.lastOffset)
	}
	c.lastOffset = outcome.BaseOffset
	c.acknowledged[value] = outcome.BaseOffset
	return nil
}

func (c *kafkaClient) check(ctx context.Context, s clientSettings) error {
	if err := c.connect(ctx, s); err != nil {
		return err
	}
	records, _, refusal := c.leader.Consume(workloadTopic, c.firstOffset, 1<<20)
	if refusal != code.None {
		return fmt.Errorf("consuming: code %d", refusal)
	}

	offsets := map[string]int32{} // a record has only the low bits
	for _, record := range records {
		if _, isRepeated := offsets[string(record.Value)]; isRepeated {
			c.t.Errorf("the record %s is repeated", record.Value)
		}
		offsets[string(record.Value)] = record.OffsetDelta
	}
	for value, want := range c.acknowledged {
		if got, exists := offsets[value]; !exists || got != int32(want) {
			c.t.Errorf("the acknowledged record %s is not at its offset %d", value, want)
		}
	}
	return nil
}

// reset leaves the old records to the topic's retention.
func (c *kafkaClient) reset(context.Context, clientSettings) error {
	c.firstOffset = c.lastOffset + 1
	clear(c.acknowledged)
	return nil
}

func (c *kafkaClient) disconnect() {
	if c.leader != nil {
		c.leader.Conn.Close()
		c.leader = nil
	}
}

// s3Client makes the calls of package objecthistory on the bucket workload.
type s3Client struct {
	t       testing.TB
	history objecthistory.History
	known   objecthistory.State
}

const workloadBucket = "workload"

func (s clientSettings) dialS3() *minio.Core {
	return kit.Must(minio.NewCore(s.ips[0]+agedlake.S3Port, &minio.Options{
		Creds:      credentials.NewStaticV4(s.accessKey, s.secretKey, ""),
		Region:     "tarn",
		Transport:  http.DefaultTransport,
		MaxRetries: 1, // a repeated change would be a second call in the history
	}))
}

func etagOf(content []byte) string { return fmt.Sprintf("%x", md5.Sum(content)) }

func (c *s3Client) step(ctx context.Context, s clientSettings) error {
	rng := rand.New(rand.NewPCG(rand.Uint64(), 0))
	for {
		content := fmt.Sprint(rng.Uint64())
		call := objecthistory.RandomCall(rng, etagOf([]byte(content)), c.known)
		answer, err := c.record(ctx, s, call, content)
		if err != nil || (call.Change != nil && !answer.IsRefused) {
			return err
		}
		c.known = answer.Seen
	}
}

func (c *s3Client) record(
	ctx context.Context, s clientSettings, call objecthistory.Call, content string,
) (objecthistory.Answer, error) {
	store := s.dialS3()
	return c.history.Record(call, func() (objecthistory.Answer, error) {
		switch {
		case call.Change != nil:
			return changeS3Object(ctx, store.Client, call.Change, content)
		case call.Key != "":
			return readS3Object(ctx, store, call.Key)
		}
		return listS3Objects(ctx, store.Client)
	})
}

func changeS3Object(
	ctx context.Context, store *minio.Client, change *wire.ObjectChange, content string,
) (objecthistory.Answer, error) {
	key := change.Object.Key
	if change.Op == wire.DeleteObject {
		err := store.RemoveObject(ctx, workloadBucket, key, minio.RemoveObjectOptions{})
		return objecthistory.Answer{IsUnknown: err != nil}, err
	}

	var options minio.PutObjectOptions
	if change.If.Absent {
		options.SetMatchETagExcept("*")
	}
	if change.If.ETag != "" {
		options.SetMatchETag(change.If.ETag)
	}
	_, err := store.PutObject(ctx, workloadBucket, key, strings.NewReader(content), int64(len(content)), options)
	if code := minio.ToErrorResponse(err).Code; code == "PreconditionFailed" || code == "NoSuchKey" {
		return objecthistory.Answer{IsRefused: true}, nil
	}
	return objecthistory.Answer{IsUnknown: err != nil}, err
}

func readS3Object(ctx context.Context, store *minio.Core, key string) (objecthistory.Answer, error) {
	body, _, _, err := store.GetObject(ctx, workloadBucket, key, minio.GetObjectOptions{})
	if minio.ToErrorResponse(err).Code == "NoSuchKey" {
		return objecthistory.Answer{}, nil
	}
	if err != nil {
		return objecthistory.Answer{}, err
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	return objecthistory.Answer{Seen: objecthistory.StateOf(wire.Object{Key: key, ETag: etagOf(content)})}, err
}

func listS3Objects(ctx context.Context, store *minio.Client) (objecthistory.Answer, error) {
	var objects []wire.Object
	for o := range store.ListObjectsIter(ctx, workloadBucket, minio.ListObjectsOptions{}) {
		if o.Err != nil {
			return objecthistory.Answer{}, o.Err
		}
		objects = append(objects, wire.Object{Key: o.Key, ETag: o.ETag})
	}
	return objecthistory.Answer{Seen: objecthistory.StateOf(objects...)}, ctx.Err()
}

func (c *s3Client) check(ctx context.Context, s clientSettings) error {
	if _, err := c.record(ctx, s, objecthistory.Call{}, ""); err != nil {
		return err
	}
	if err := c.history.Check(); err != nil {
		c.t.Error(err)
	}
	return nil
}

func (c *s3Client) reset(ctx context.Context, s clientSettings) error {
	store := s.dialS3().Client
	for o := range store.ListObjectsIter(ctx, workloadBucket, minio.ListObjectsOptions{}) {
		if o.Err != nil {
			return o.Err
		}
		if err := store.RemoveObject(ctx, workloadBucket, o.Key, minio.RemoveObjectOptions{}); err != nil {
			return err
		}
	}
	*c = s3Client{t: c.t}
	return ctx.Err()
}

func (c *s3Client) disconnect() {}
