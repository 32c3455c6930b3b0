package deletion

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
)

// IDCipher encrypts row ids for a caller with a row policy, because the gaps between plain ids count the hidden rows.
// It is a 64-bit Feistel network with AES as the round function (Luby and Rackoff, 1988). It is not safe for concurrent
// use.
type IDCipher struct {
	aes   cipher.Block
	block [aes.BlockSize]byte
}

const feistelRounds = 4

// NewIDCipher returns the cipher for a secret key.
func NewIDCipher(key [32]byte) *IDCipher {
	block, _ := aes.NewCipher(key[:]) // fails only for another key size
	return &IDCipher{aes: block}
}

// Encrypt returns the opaque form of a RowID.
func (c *IDCipher) Encrypt(id int64) int64 {
	for round := range feistelRounds {
		id = c.mix(id, round)
	}
	return id
}

// Decrypt is the inverse of Encrypt. A forged id gives a random RowID.
func (c *IDCipher) Decrypt(id int64) int64 {
	for round := feistelRounds - 1; round >= 0; round-- {
		id = c.mix(id, round)
	}
	return id
}

// mix XORs one half of id with a function of the other half, so it is its own inverse. The halves alternate between
// rounds.
func (c *IDCipher) mix(id int64, round int) int64 {
	shift := 32 * (round % 2)
	c.block = [aes.BlockSize]byte{4: byte(round)}
	binary.LittleEndian.PutUint32(c.block[:], uint32(id>>shift))
	c.aes.Encrypt(c.block[:], c.block[:])
	return id ^ int64(binary.LittleEndian.Uint32(c.block[:]))<<(32-shift)
}
