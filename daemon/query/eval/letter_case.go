package eval

import "encoding/binary"

// mapCase returns texts in which the 26 ASCII letters from first on have the other case. It maps 8 bytes at a time,
// into one buffer. A text with other characters gets the result of unicodeCase.
func mapCase(texts []string, first byte, unicodeCase func(string) string) []string {
	const wordBytes, ones, highBits = 8, 0x0101010101010101, 0x8080808080808080
	size := wordBytes
	for _, text := range texts {
		size += len(text)
	}
	buffer := make([]byte, size)
	fromFirst := ones * uint64(0x80-first) // added to a byte, it sets the high bit if the byte is at least first
	afterLast := fromFirst - ones*26

	mapped := make([]string, len(texts))
	for i, text := range texts {
		copy(buffer, text)
		var seen uint64
		for at := 0; at < len(text); at += wordBytes { // the bytes after the text are still zero
			word := binary.LittleEndian.Uint64(buffer[at:])
			seen |= word
			isLetter := ((word + fromFirst) ^ (word + afterLast)) & highBits
			binary.LittleEndian.PutUint64(buffer[at:], word^(isLetter>>2))
		}
		if seen&highBits == 0 {
			mapped[i] = ViewString(buffer[:len(text)])
			buffer = buffer[len(text):]
			continue
		}
		clear(buffer[:len(text)+wordBytes])
		mapped[i] = unicodeCase(text)
	}
	return mapped
}
