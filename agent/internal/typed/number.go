// Package typed reads sizes, money, durations, dates and times as people type them. Flags,
// environment keys, settings, the admin API and the dashboard all use it. Every refusal is a
// cluster.Invalid error that names the cause and gives an example.
package typed

import (
	"math/big"
	"regexp"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/cluster"
)

// maxLength bounds the text that is read, in bytes.
const maxLength = 100

// numberPattern matches a number with any separators. parseNumber decides whether they make sense.
const numberPattern = `(?:\d(?:[\d.,' ]*\d)?\.?|[.,]\d+)`

var (
	plainNumber   = regexp.MustCompile(`^(\d*)(?:[.,](\d*))?$`)
	threeDecimals = regexp.MustCompile(`^([1-9]\d{0,2})([.,])(\d{3})$`)
	groupedNumber = regexp.MustCompile(`^([1-9]\d{0,2}(?:(?:,\d{3})+|(?:\.\d{3})+|(?: \d{3})+|(?:'\d{3})+))(?:([.,])(\d+))?$`)
	onlyNumber    = regexp.MustCompile(`^` + numberPattern + `$`)
)

// clean replaces every kind of space with a single plain one and drops the invisible characters
// that come with pasted text. Text that is too long comes back cut, in a form no reader accepts.
func clean(text string) string {
	if len(text) > maxLength {
		return strings.ToValidUTF8(text[:maxLength], "") + "…"
	}
	return strings.Join(strings.Fields(strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Cf, r):
			return -1
		case r == '’':
			return '\''
		}
		return r
	}, text)), " ")
}

// IsBlank reports whether text has nothing but spaces and invisible characters.
func IsBlank(text string) bool { return clean(text) == "" }

// kind describes one kind of value in refusals.
type kind struct{ name, examples string }

func (k kind) invalid(text string) error {
	if strings.HasPrefix(text, "-") {
		return k.refuse(text, "is not a valid "+k.name+" because it is negative")
	}
	return k.refuse(text, "is not a valid "+k.name)
}

func (k kind) refuse(text, cause string) error {
	return cluster.Errorf(cluster.Invalid, "%.40q %s: use %s", text, cause, k.examples)
}

// Sentence ends a refusal with a full stop, for pages. It returns any other error unchanged.
func Sentence(err error) error {
	if err == nil || cluster.CodeOf(err) != cluster.Invalid {
		return err
	}
	if text := cluster.MessageOf(err); !strings.HasSuffix(text, ".") && !strings.HasSuffix(text, "?") {
		return cluster.Errorf(cluster.Invalid, "%s.", text)
	}
	return err
}

// convention decides numbers such as 1.000 and 1,500, where the separator could mark either
// thousands or decimals. It returns which one, or neither if the number must be refused.
type convention func(separator, digits string) (thousands, decimals bool)

func refuseBoth(_, _ string) (thousands, decimals bool) { return false, false }

// decimalPoint accepts 1.345, which is a common price, but not 1.000.
func decimalPoint(separator, digits string) (thousands, decimals bool) {
	return false, separator == "." && digits != "000"
}

func anyDecimalPoint(separator, _ string) (thousands, decimals bool) { return false, separator == "." }

func thousandsComma(separator, _ string) (thousands, decimals bool) { return separator == ",", false }

func english(separator, _ string) (thousands, decimals bool) {
	return separator == ",", separator == "."
}

// parseNumber reads the number within text, which has matched numberPattern.
func (k kind) parseNumber(text, number string, decide convention) (*big.Rat, error) {
	var whole, fraction string
	if m := threeDecimals.FindStringSubmatch(number); m != nil {
		switch thousands, decimals := decide(m[2], m[3]); {
		case thousands:
			whole = m[1] + m[3]
		case decimals:
			whole, fraction = m[1], m[3]
		default:
			small := m[1] + "." + strings.TrimSuffix(m[3], "0")
			if !strings.HasSuffix(m[3], "0") {
				small += "0"
			}
			return nil, cluster.Errorf(cluster.Invalid, "%.40q is ambiguous because %q can mark thousands or decimals: use %s or %s",
				text, m[2], strings.Replace(text, number, m[1]+m[3], 1), strings.Replace(text, number, small, 1))
		}
	} else if m := plainNumber.FindStringSubmatch(number); m != nil {
		whole, fraction = m[1], m[2]
	} else if m := groupedNumber.FindStringSubmatch(number); m != nil && (m[2] == "" || !strings.Contains(m[1], m[2])) {
		whole, fraction = strings.NewReplacer(",", "", ".", "", " ", "", "'", "").Replace(m[1]), m[3]
	} else {
		return nil, k.invalid(text)
	}
	n, ok := new(big.Rat).SetString("0" + whole + "." + fraction + "0")
	if !ok {
		return nil, k.invalid(text)
	}
	return n, nil
}

// scale returns n × unit, rounded down. It refuses a result above limit, and one that would
// become 0, which often means "no limit".
func (k kind) scale(text string, n *big.Rat, unit, limit int64) (int64, error) {
	product := new(big.Int).Mul(n.Num(), big.NewInt(unit))
	product.Quo(product, n.Denom())
	switch {
	case product.Cmp(big.NewInt(limit)) > 0:
		return 0, k.refuse(text, "is too large")
	case product.Sign() == 0 && n.Sign() != 0:
		return 0, k.refuse(text, "is too small")
	}
	return product.Int64(), nil
}

var countKind = kind{"number", "a whole number such as 20"}

// Count reads a whole number from 0 to 2³¹-1.
func Count(text string) (int64, error) {
	text = clean(text)
	number := strings.TrimPrefix(text, "+")
	if !onlyNumber.MatchString(number) {
		return 0, countKind.invalid(text)
	}
	n, err := countKind.parseNumber(text, number, thousandsComma)
	if err != nil {
		return 0, err
	}
	if !n.IsInt() {
		return 0, countKind.invalid(text)
	}
	return countKind.scale(text, n, 1, 1<<31-1)
}

// Decimal writes n/unit exactly, for a unit that is a power of ten, in a form that every reader
// here accepts.
func Decimal(n, unit int64) string {
	text := strings.TrimSuffix(strings.TrimRight(big.NewRat(n, unit).FloatString(18), "0"), ".")
	if threeDecimals.MatchString(text) {
		return text + "0"
	}
	return text
}
