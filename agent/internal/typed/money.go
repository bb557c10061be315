package typed

import (
	"math/big"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Money is an amount in millionths of a currency.
type Money struct {
	Micros   int64
	Currency string // a three-letter code
}

// String writes the amount exactly, in ASCII: "0.7 EUR".
func (m Money) String() string { return Decimal(m.Micros, micros) + " " + m.Currency }

// Currencies resolves a missing or ambiguous currency in an amount.
type Currencies struct {
	Default string   // applies to a number alone; "" makes the currency required
	InUse   []string // decide a symbol that several currencies share, such as $
}

const (
	micros    = 1_000_000
	maxMicros = 1_000_000*micros - 1
)

var (
	amountKind   = kind{"amount", "an amount and a currency, such as 200 EUR"}
	priceKind    = kind{"price", "an amount and a currency, such as 0.70 EUR"}
	rateKind     = kind{"exchange rate", "an amount and a currency, such as 1.65 AUD"}
	currencyKind = kind{"currency", "a three-letter code such as EUR"}

	moneyPattern = regexp.MustCompile(`^([\pL\p{Sc} ]*)(` + numberPattern + `)([\pL\p{Sc} ]*)$`)
	perHour      = regexp.MustCompile(`(?i)( ?/ ?| per | an )(h|hr|hour)$`)
	currencyCode = regexp.MustCompile(`^[A-Z]{3}$`)

	dollars = []string{"USD", "AUD", "CAD", "NZD", "SGD", "HKD", "MXN"}
	// symbols lists the currencies that each symbol or word can mean.
	symbols = map[string][]string{
		"€": {"EUR"}, "EURO": {"EUR"}, "EUROS": {"EUR"}, "£": {"GBP"}, "₹": {"INR"}, "₩": {"KRW"}, "R$": {"BRL"},
		"₪": {"ILS"}, "₺": {"TRY"}, "₽": {"RUB"}, "₴": {"UAH"}, "₱": {"PHP"}, "฿": {"THB"}, "₫": {"VND"}, "₦": {"NGN"}, "ZŁ": {"PLN"}, "KČ": {"CZK"}, "円": {"JPY"}, "元": {"CNY"},
		"US$": {"USD"}, "A$": {"AUD"}, "AU$": {"AUD"}, "C$": {"CAD"}, "CA$": {"CAD"}, "NZ$": {"NZD"}, "S$": {"SGD"}, "HK$": {"HKD"},
		"$": dollars, "DOLLAR": dollars, "DOLLARS": dollars, "¥": {"JPY", "CNY"}, "YEN": {"JPY"}, "KR": {"SEK", "NOK", "DKK"},
	}
)

// Amount reads a sum of money, such as 200 EUR, 200€ or A$200.
func Amount(text string, known Currencies) (Money, error) {
	return amountKind.money(clean(text), known, refuseBoth)
}

// Total is Amount for a budget, which never has three decimal places, so 1,000 is a thousand.
func Total(text string, known Currencies) (Money, error) {
	return amountKind.money(clean(text), known, thousandsComma)
}

// Rate reads an exchange rate, such as 1,65 AUD.
func Rate(text string, known Currencies) (Money, error) {
	return rateKind.money(clean(text), known, decimalPoint)
}

// Price reads an hourly price, such as 0,70 € or 1.345 USD/h. Providers bill
// in US dollars, so $ means USD unless another dollar is in use.
func Price(text string, known Currencies) (Money, error) { return price(text, known, decimalPoint) }

// StartupPrice reads a price in a startup setting. Existing settings files must keep working, so
// 1.000 is one.
func StartupPrice(text string) (Money, error) { return price(text, Currencies{}, anyDecimalPoint) }

func price(text string, known Currencies, decide convention) (Money, error) {
	known.InUse = append([]string{"USD"}, known.InUse...)
	return priceKind.money(perHour.ReplaceAllString(clean(text), ""), known, decide)
}

// Currency reads a currency alone, such as eur or €, and returns its code.
func Currency(text string) (string, error) {
	text = clean(text)
	return currencyKind.currency(text, "", meanings(text), Currencies{})
}

// meanings returns the currencies that a code, symbol or word can stand for.
func meanings(word string) []string {
	word = strings.ToUpper(strings.TrimSpace(word))
	if codes, ok := symbols[word]; ok {
		return codes
	}
	if currencyCode.MatchString(word) && durationUnit(word) == 0 {
		return []string{word}
	}
	if code := strings.Trim(word, "$ "); slices.Contains(dollars, code) {
		return []string{code}
	}
	return nil
}

func (k kind) money(text string, known Currencies, decide convention) (Money, error) {
	m := moneyPattern.FindStringSubmatch(text)
	if m == nil {
		return Money{}, k.invalid(text)
	}
	before, number, after := m[1], m[2], m[3]
	candidates := meanings(before + after)
	switch {
	case before != "" && after != "": // $200 AUD
		candidates = common(meanings(before), meanings(after))
	case before+after == "" && known.Default == "":
		return Money{}, cluster.Errorf(cluster.Invalid, "%.40q has no currency: use a value such as %s EUR", text, number)
	case before+after == "":
		candidates = []string{known.Default}
	}
	currency, err := k.currency(text, number+" ", candidates, known)
	if err != nil {
		return Money{}, err
	}
	n, err := k.parseNumber(text, number, decide)
	if err != nil {
		return Money{}, err
	}
	if !new(big.Rat).Mul(n, big.NewRat(micros, 1)).IsInt() {
		return Money{}, k.refuse(text, "has more than six decimal places")
	}
	amount, err := k.scale(text, n, micros, maxMicros)
	if err != nil {
		return Money{}, err
	}
	return Money{amount, currency}, nil
}

// currency chooses among candidates. The examples in its refusal start with prefix.
func (k kind) currency(text, prefix string, candidates []string, known Currencies) (string, error) {
	inUse := common(candidates, known.InUse)
	switch {
	case len(candidates) == 0:
		return "", k.invalid(text)
	case len(candidates) == 1:
		return candidates[0], nil
	case slices.Contains(candidates, known.Default):
		return known.Default, nil
	case len(inUse) == 1:
		return inUse[0], nil
	case len(inUse) > 1:
		candidates = inUse
	}
	return "", cluster.Errorf(cluster.Invalid, "%.40q is ambiguous because several currencies use that symbol: use %s or %s", text, prefix+candidates[0], prefix+candidates[1])
}

func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(code string) bool { return !slices.Contains(b, code) })
}

var (
	budgetKind = kind{"budget", `an amount such as "20 EUR", or GPU time such as 90min`}
	timeSuffix = regexp.MustCompile(`[A-Za-z]+$`)
)

// Budget reads a limit that is either money or GPU time, and greater than zero. It returns
// millionths of the currency, or milliseconds and no currency. A number alone counts in
// known.Default, or else in unit.
func Budget(text string, known Currencies, unit time.Duration) (n int64, currency string, err error) {
	text = clean(text)
	switch bare := onlyNumber.MatchString(text); {
	case bare && known.Default == "" && unit == 0:
		return 0, "", budgetKind.refuse(text, "is not a valid budget because it has no unit")
	case bare && known.Default == "", durationUnit(timeSuffix.FindString(text)) != 0:
		var d time.Duration
		d, err = Duration(text, unit)
		n = d.Milliseconds()
	default:
		var m Money
		m, err = budgetKind.money(text, known, refuseBoth)
		n, currency = m.Micros, m.Currency
	}
	if err == nil && n == 0 {
		return 0, "", budgetKind.refuse(text, "is not a valid budget because it is zero")
	}
	return n, currency, err
}
