package console

import (
	"cmp"
	"fmt"
	"html"
	"html/template"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// personText returns the name of a user. The clients of a node without credentials have none.
func personText(name string) string { return cmp.Or(name, "local user") }

// hasMarker reports whether a message has a line with ^, which needs a monospaced font.
func hasMarker(message string) bool {
	return strings.Contains(message, "\n") && strings.Contains(message, "^")
}

func byteText(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	size := float64(n) / 1024
	unit := 0
	for size >= 1024 {
		size /= 1024
		unit++
	}
	return fmt.Sprintf("%.1f %ciB", size, "KMGTPE"[unit])
}

// countText formats a non-negative integer with thousands separators.
func countText(n any) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// millisText formats a number of milliseconds, such as "1520.371", as a duration.
func millisText(millis string) (string, error) {
	n, err := strconv.ParseFloat(millis, 64)
	d := time.Duration(n * float64(time.Millisecond))
	if d >= time.Second {
		return d.Round(time.Second / 10).String(), err
	}
	return d.Round(time.Millisecond / 10).String(), err
}

func ago(t time.Time) string {
	switch d := max(time.Since(t), 0); {
	case t.IsZero():
		return "never"
	case d < time.Second:
		return "just now"
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s ago", d.Seconds())
	case d < 2*time.Hour:
		return fmt.Sprintf("%.0f min ago", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.0f h ago", d.Hours())
	default:
		return fmt.Sprintf("%.0f days ago", d.Hours()/24)
	}
}

var commandInText = regexp.MustCompile(`\btarn [^;]+`)

// withCommands marks up the commands in a text such as "wait until it is empty; then: tarn disk remove 7f3a".
func withCommands(text string) template.HTML {
	var b strings.Builder
	end := 0
	for _, at := range commandInText.FindAllStringIndex(text, -1) {
		fmt.Fprintf(&b, `%s<code class="command">%s</code>`,
			html.EscapeString(text[end:at[0]]), html.EscapeString(text[at[0]:at[1]]))
		end = at[1]
	}
	return template.HTML(b.String() + html.EscapeString(text[end:]))
}

func percent(part, total int64) int { return int(100 * float64(part) / float64(max(total, 1))) }
