package eval

import (
	"context"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// Package regexp records every state that it visits, which guarantees linear time, but takes about 20 ns per character.
// Most patterns hardly backtrack. A matcher therefore runs the same program by plain backtracking, and consumes a loop
// such as [^/]+ in one step. If it needs too many steps, package regexp takes over, so the time stays linear.

// program is a compiled regular expression. It is immutable.
type program struct {
	*regexp.Regexp
	insts    []instruction
	start    uint32
	anchored bool   // a match starts at the start of the text
	prefix   string // of every match

	firstBytes [256]bool // of all matches; all are set if a match may be empty
	prefilter  *prefilter

	// leading is the character of a greedy loop with which the pattern begins, or nil. If no match starts at the first
	// character of a run, none starts within it.
	leading *instruction
}

// instruction is a syntax.Inst with shortcuts.
type instruction struct {
	syntax.Inst
	ascii   [utf8.RuneSelf]bool // the ASCII characters that it consumes
	literal string              // the ASCII text that it and its successors consume; Out skips them
	repeats bool                // it is the InstAlt of a greedy loop over one character
}

func compileProgram(pattern string, parsed *syntax.Regexp) (*program, error) {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	parsed = parsed.Simplify()
	prog, err := syntax.Compile(parsed)
	if err != nil {
		return nil, err
	}

	p := &program{Regexp: re, start: uint32(prog.Start), anchored: prog.StartCond()&syntax.EmptyBeginText != 0}
	p.prefix, _ = prog.Prefix()
	for pc := range prog.Inst {
		p.insts = append(p.insts, newInstruction(prog.Inst, uint32(pc)))
	}
	if first := &p.insts[p.start]; first.repeats {
		p.leading = &p.insts[first.Out]
	} else if next := &p.insts[prog.Inst[p.start].Out]; next.repeats && next.Out == p.start {
		p.leading = first
	}
	p.addFirstBytes(p.start, make([]bool, len(p.insts)))
	p.prefilter = newPrefilter(ofRegexp(parsed), hasFoldedLiteral(parsed))
	return p, nil
}

// addFirstBytes adds the bytes with which a match from instruction pc may begin.
func (p *program) addFirstBytes(pc uint32, seen []bool) {
	if seen[pc] {
		return
	}
	seen[pc] = true

	switch in := &p.insts[pc]; {
	case in.Op == syntax.InstFail:
	case in.Op == syntax.InstMatch || consumes(&in.Inst):
		for c := range p.firstBytes {
			if c >= utf8.RuneSelf || in.ascii[c] || in.Op == syntax.InstMatch {
				p.firstBytes[c] = true
			}
		}
	case in.Op == syntax.InstAlt:
		p.addFirstBytes(in.Out, seen)
		p.addFirstBytes(in.Arg, seen)
	default:
		p.addFirstBytes(in.Out, seen)
	}
}

func newInstruction(all []syntax.Inst, pc uint32) instruction {
	in := instruction{Inst: all[pc]}
	in.repeats = in.Op == syntax.InstAlt && consumes(&all[in.Out]) && all[in.Out].Out == pc
	for c := 0; c < len(in.ascii) && consumes(&in.Inst); c++ {
		in.ascii[c] = in.MatchRune(rune(c))
	}
	for next := &all[pc]; next.Op == syntax.InstRune1 && next.Rune[0] < utf8.RuneSelf; next = &all[next.Out] {
		in.literal += string(next.Rune[0])
		in.Out = next.Out
	}
	return in
}

// consumes reports whether an instruction matches one character.
func consumes(in *syntax.Inst) bool {
	return in.Op == syntax.InstRune || in.Op == syntax.InstRune1 || in.Op == syntax.InstRuneAny ||
		in.Op == syntax.InstRuneAnyNotNL
}

// next returns the offset after the character at text[at:], or at if the instruction does not consume it.
func (in *instruction) next(text string, at int) int {
	r, size := utf8.DecodeRuneInString(text[at:])
	if size > 0 && ((r < utf8.RuneSelf && in.ascii[r]) || (r >= utf8.RuneSelf && in.MatchRune(r))) {
		return at + size
	}
	return at
}

// span returns the offset after the longest run of characters from at that the instruction consumes.
func (in *instruction) span(text string, at int) int {
	for {
		for at < len(text) && text[at] < utf8.RuneSelf && in.ascii[text[at]] {
			at++
		}
		if at == len(text) || text[at] < utf8.RuneSelf || in.next(text, at) == at {
			return at
		}
		at = in.next(text, at)
	}
}

// matcher finds the leftmost match of a program in valid UTF-8. It is not safe for concurrent use.
type matcher struct {
	*program
	ctx    context.Context // may be nil; after its end, the results are arbitrary
	text   string
	groups []int // the start and end of each capture group, or -1; group 0 is the match
	steps  int   // remaining; negative if the search was abandoned
}

const (
	stepsPerByte = 8
	maxSteps     = 1 << 25  // because backtracking is not interrupted
	longText     = 16 << 10 // bytes from which package regexp must be interruptible
	maxDepth     = 1000     // of recursion, which bounds the stack
)

func (p *program) matcher(ctx context.Context) *matcher {
	return &matcher{program: p, ctx: ctx, groups: make([]int, 2*(p.NumSubexp()+1))}
}

// group returns a capture group of the last match, or "" if it took no part.
func (m *matcher) group(i int) string {
	if m.groups[2*i] < 0 {
		return ""
	}
	return m.text[m.groups[2*i]:m.groups[2*i+1]]
}

// find reports whether the text has a match, and sets its groups.
func (m *matcher) find(text string) bool {
	if interrupted(m.ctx) != nil {
		return false
	}
	m.text = text
	m.steps = min(stepsPerByte*len(text), maxSteps) + 2*len(m.insts)
	for i := range m.groups {
		m.groups[i] = -1
	}

	found := m.search()
	if m.steps < 0 && len(text) >= longText {
		return copy(m.groups, m.FindReaderSubmatchIndex(interruptibleText{m.ctx, strings.NewReader(text)})) > 0
	}
	if m.steps < 0 {
		return copy(m.groups, m.FindStringSubmatchIndex(text)) > 0
	}
	return found
}

// search tries each start of a match.
func (m *matcher) search() bool {
	for at := 0; m.steps >= 0; {
		if m.prefix != "" {
			skip := strings.Index(m.text[at:], m.prefix)
			if skip < 0 {
				return false
			}
			at += skip
		}
		for !m.anchored && at < len(m.text) && !m.firstBytes[m.text[at]] {
			at++
		}

		m.groups[0] = at
		if m.run(m.start, at, 0) {
			return true
		}
		if m.leading != nil {
			at = m.leading.span(m.text, at)
		}
		if m.anchored || at == len(m.text) {
			return false
		}
		_, size := utf8.DecodeRuneInString(m.text[at:])
		at += size
	}
	return false
}

// run reports whether the program matches from instruction pc and offset at. If not, the groups are unchanged.
func (m *matcher) run(pc uint32, at, depth int) bool {
	if depth > maxDepth {
		m.steps = -1
	}
	for m.steps--; m.steps >= 0; m.steps-- {
		in := &m.insts[pc]
		pc = in.Out
		switch {
		case in.literal != "":
			if !strings.HasPrefix(m.text[at:], in.literal) {
				return false
			}
			at += len(in.literal)
		case in.repeats:
			return m.runLoop(in, at, depth+1)
		case in.Op == syntax.InstAlt:
			if m.run(in.Out, at, depth+1) {
				return true
			}
			pc = in.Arg
		case in.Op == syntax.InstCapture:
			return m.runCapture(in, at, depth+1)
		case in.Op == syntax.InstEmptyWidth:
			if !in.MatchEmptyWidth(byteAsRune(m.text, at-1), byteAsRune(m.text, at)) {
				return false
			}
		case in.Op == syntax.InstMatch:
			m.groups[1] = at
			return true
		case in.Op != syntax.InstNop:
			next := in.next(m.text, at)
			if next == at || in.Op == syntax.InstFail {
				return false
			}
			at = next
		}
	}
	return false
}

// runLoop consumes as many characters as possible, and gives them back until the rest of the program matches.
func (m *matcher) runLoop(loop *instruction, at, depth int) bool {
	character := &m.insts[loop.Out]
	end := character.span(m.text, at)
	m.steps -= end - at
	if next := m.insts[loop.Arg].literal; next != "" && !character.ascii[next[0]] {
		at = end // nothing that the loop could give back begins the literal
	}
	for !m.run(loop.Arg, end, depth) {
		if end == at || m.steps < 0 {
			return false
		}
		_, size := utf8.DecodeLastRuneInString(m.text[at:end])
		end -= size
	}
	return true
}

func (m *matcher) runCapture(in *instruction, at, depth int) bool {
	old := m.groups[in.Arg]
	m.groups[in.Arg] = at
	if m.run(in.Out, at, depth) {
		return true
	}
	m.groups[in.Arg] = old
	return false
}

// byteAsRune returns -1 outside the text. A byte is enough for assertions such as \b, which distinguish only ASCII
// characters.
func byteAsRune(text string, at int) rune {
	if at < 0 || at >= len(text) {
		return -1
	}
	return rune(text[at])
}

// interruptibleText is a text that ends with a context, which may be nil.
type interruptibleText struct {
	ctx  context.Context
	text *strings.Reader
}

// ReadRune implements io.RuneReader.
func (t interruptibleText) ReadRune() (r rune, size int, _ error) {
	if err := interrupted(t.ctx); err != nil {
		return 0, 0, err
	}
	return t.text.ReadRune()
}
