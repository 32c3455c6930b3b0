package vault

// Keyed is a Store with a secret key.
type Keyed interface {
	// MAC returns a message authentication code of text, which cannot be computed without the key.
	MAC(text []byte) []byte
}

// MAC returns a message authentication code of text, or nil if the vault has no key.
func (v *Vault) MAC(text []byte) []byte {
	if keyed, ok := v.store.(Keyed); ok {
		return keyed.MAC(text)
	}
	return nil
}
