package pgfunc

import (
	"math"
	"strconv"
	"strings"
)

// numberTemplate is a template such as FM9,990.00. Its places are the digits and the decimal point. The locale is C.
type numberTemplate struct {
	items           []templateItem // with D and G as . and ,
	whole, fraction int            // the numbers of digits
	hasPoint        bool
	zerosFrom       int // the place of the first 0 before the point, or -1
	leastFraction   int // the digits after the point up to the last 0
	fillMode        bool
	sign            string // S, MI, SG, PR or ""
	signLeads       bool   // S is before a digit of the whole part
}

var numberPatterns = strings.Fields(`, . 0 9 B C D EEEE FM G L MI PL PR RN SG SP S TH V`)

var parseNumberTemplate = cached(maxTemplateBytes, func(template string) (*numberTemplate, error) {
	t := &numberTemplate{zerosFrom: -1}
	for _, item := range splitTemplate(template, numberPatterns) {
		if !t.add(item) {
			return nil, unsupported("%s is not supported at this place in the number template %q", item.text, template)
		}
	}
	if t.hasPoint && t.fraction == 0 {
		return nil, unsupported("the number template %q needs a digit after its decimal point", template)
	}
	return t, nil
})

func (t *numberTemplate) add(item templateItem) (ok bool) {
	ok = true
	switch item.pattern {
	case "0", "9":
		t.addDigit(item.pattern == "0")
	case ".", "D":
		ok = !t.hasPoint
		t.hasPoint = true
		item.pattern = "."
	case "G":
		item.pattern = ","
	case "S", "MI", "SG", "PR":
		ok = t.sign == ""
		t.sign = item.pattern
	case "FM":
		t.fillMode = true
	case "", ",", "L", "TH":
	default:
		ok = false
	}
	t.items = append(t.items, item)
	return ok
}

func (t *numberTemplate) addDigit(isZero bool) {
	if t.hasPoint {
		t.fraction++
		if isZero {
			t.leastFraction = t.fraction
		}
		return
	}
	if isZero && t.zerosFrom < 0 {
		t.zerosFrom = t.whole
	}
	t.signLeads = t.sign == "S"
	t.whole++
}

// rounded returns a number with the template's decimal places. A float gets only as many digits as it has.
func (t *numberTemplate) rounded(v any) (string, error) {
	if exact, ok := exactOf(v); ok {
		text := exact.FloatString(t.fraction)
		if strings.Trim(text, "-0.") == "" {
			return strings.TrimPrefix(text, "-"), nil
		}
		return text, nil
	}

	f, _ := floatOf(v)
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return "", unsupported("to_char does not support NaN and infinity")
	}
	precision := 15
	if _, isReal := v.(float32); isReal {
		precision = 6
	}
	available := max(precision-len(strconv.FormatFloat(math.Abs(f), 'f', 0, 64)), 0)
	hasPatternAtEnd := t.sign != "" || !isDigit(t.items[len(t.items)-1].text[0])
	if available < t.fraction && hasPatternAtEnd {
		return "", unsupported("the template has more digits than the float %v; cast it to numeric", v)
	}
	return strconv.FormatFloat(f, 'f', min(t.fraction, available), 64), nil
}

// places returns a character for each place of an unsigned number. It is a space where the number has no digit. The
// result is shorter if places at the end are dropped.
func (t *numberTemplate) places(number string) string {
	whole, fraction, hasPoint := strings.Cut(number, ".")
	if len(whole) > t.whole {
		whole = strings.Repeat("#", t.whole)
		fraction = strings.Repeat("#", len(fraction))
		hasPoint = t.hasPoint
	}
	for t.fillMode && len(fraction) > t.leastFraction && strings.HasSuffix(fraction, "0") {
		fraction = fraction[:len(fraction)-1]
	}

	switch {
	case t.zerosFrom >= 0:
		whole = strings.Repeat("0", max(t.whole-t.zerosFrom-len(whole), 0)) + whole
	case whole == "0" && fraction != "":
		whole = ""
	}
	whole = strings.Repeat(" ", t.whole-len(whole)) + whole
	if !hasPoint {
		return whole
	}
	return whole + "." + fraction
}

// padding returns the text of a place without a digit.
func (t *numberTemplate) padding() string {
	if t.fillMode {
		return ""
	}
	return " "
}

// signs returns the texts directly before and after the digits, and the text for MI or SG.
func (t *numberTemplate) signs(isNegative bool) (before, after, fixed string) {
	sign := t.padding()
	if isNegative {
		sign = "-"
	} else if t.sign == "S" || t.sign == "SG" {
		sign = "+"
	}

	switch {
	case t.sign == "" || t.signLeads:
		return sign, "", ""
	case t.sign == "S":
		return "", sign, ""
	case t.sign == "PR" && isNegative:
		return "<", ">", ""
	case t.sign == "PR":
		return sign, sign, ""
	}
	return "", "", sign
}

func formatNumber(v any, template string) (string, error) {
	t, err := parseNumberTemplate(template)
	if err != nil || len(t.items) == 0 {
		return "", err
	}
	number, err := t.rounded(v)
	if err != nil {
		return "", err
	}
	number, isNegative := strings.CutPrefix(number, "-")
	places := t.places(number)
	before, after, fixed := t.signs(isNegative)

	var b strings.Builder
	place := 0
	first := len(places) - len(strings.TrimLeft(places, " "))
	for _, item := range t.items {
		switch item.pattern {
		case "0", "9", ".":
			if place == first {
				b.WriteString(before)
			}
			if place < first {
				b.WriteString(t.padding())
			} else if place < len(places) {
				b.WriteByte(places[place])
			}
			place++
			if place == len(places) {
				b.WriteString(after)
			}
		case ",":
			if first < place && place <= len(places) && places[place-1] != '.' {
				b.WriteByte(',')
			} else {
				b.WriteString(t.padding())
			}
		case "MI", "SG":
			b.WriteString(fixed)
		case "L":
			b.WriteByte(' ')
		case "TH":
			if !isNegative && !t.hasPoint && len(number) <= t.whole {
				b.WriteString(inCaseOf(item.text, ordinalSuffix(number)))
			}
		case "":
			b.WriteString(item.text)
		}
	}
	return b.String(), nil
}
