package gossip

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"

	"github.com/google/uuid"
)

// A packet is its kind and the cluster's UUID in plain text, and the message encrypted with
// AES-256-GCM. The plain text is authenticated, too. So a message of another cluster is rejected
// even if both clusters have the same key.
//
//	packet   kind, cluster, sealed
//	stream   kind, cluster, length of sealed (4 bytes, big-endian), sealed: again and again
//	sealed   nonce (12 bytes), ciphertext, tag (16 bytes)
const (
	kindPacket = 1
	kindStream = 2

	clusterSize  = 16
	packetHead   = 1 + clusterSize
	sealOverhead = 12 + 16
	keySize      = 32
)

// Reasons to reject a gossip message.
var (
	errGarbage = errors.New("not a gossip message")
	errForeign = errors.New("the message comes from another cluster")
	errKey     = errors.New("the message is encrypted with an unknown key")
)

// sealer encrypts and decrypts the gossip messages of one cluster. keys is called for each message: the first key
// encrypts, all decrypt.
type sealer struct {
	cluster uuid.UUID
	keys    func() [][]byte
}

// head returns the unencrypted header of a gossip message.
func (b *sealer) head(kind byte) []byte { return append([]byte{kind}, b.cluster[:]...) }

// checkHead validates a message's unencrypted header.
func (b *sealer) checkHead(kind byte, head []byte) error {
	switch {
	case len(head) < packetHead || head[0] != kind:
		return errGarbage
	case uuid.UUID(head[1:packetHead]) != b.cluster:
		return errForeign
	}
	return nil
}

// seal encrypts a gossip message and appends it to the plain header, head, which is authenticated with it.
func (b *sealer) seal(head, message []byte) ([]byte, error) {
	keys := b.keys()
	if len(keys) == 0 {
		return nil, errors.New("there is no gossip key")
	}
	aead, err := newAEAD(keys[0])
	if err != nil {
		return nil, err
	}
	return aead.Seal(head, nil, message, head), nil
}

// open decrypts a gossip message with any of the cluster's keys, and authenticates its plain header, head.
func (b *sealer) open(head, sealed []byte) ([]byte, error) {
	for _, key := range b.keys() {
		aead, err := newAEAD(key)
		if err != nil {
			return nil, err
		}
		if message, err := aead.Open(nil, nil, sealed, head); err == nil {
			return message, nil
		}
	}
	return nil, errKey
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	if len(key) != keySize {
		return nil, errors.New("a gossip key is not an AES-256 key")
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
