package typed

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/cluster"
)

var (
	sydney = cluster.TimeZoneNamed("Australia/Sydney")
	now    = time.Date(2027, time.January, 17, 20, 0, 0, 0, time.UTC) // already the 18th in Sydney
)

func show[T any](v T, err error) (string, error) { return fmt.Sprint(v), err }

var readers = map[string]func(string) (string, error){
	"count":         func(s string) (string, error) { return show(Count(s)) },
	"size":          func(s string) (string, error) { return show(Size(s, GB)) },
	"size or bytes": func(s string) (string, error) { return show(SizeOrBytes(s)) },
	"startup size":  func(s string) (string, error) { return show(StartupSize(s)) },
	"speed":         func(s string) (string, error) { return show(Speed(s)) },
	"duration":      func(s string) (string, error) { return show(Duration(s, 0)) },
	"minutes":       func(s string) (string, error) { return show(Minutes(s)) },
	"amount":        func(s string) (string, error) { return show(Amount(s, Currencies{InUse: []string{"EUR"}})) },
	"amount in AUD": func(s string) (string, error) { return show(Amount(s, Currencies{InUse: []string{"AUD"}})) },
	"price":         func(s string) (string, error) { return show(Price(s, Currencies{})) },
	"price in AUD":  func(s string) (string, error) { return show(Price(s, Currencies{InUse: []string{"AUD"}})) },
	"startup price": func(s string) (string, error) { return show(StartupPrice(s)) },
	"rate":          func(s string) (string, error) { return show(Rate(s, Currencies{Default: "AUD"})) },
	"currency":      Currency,
	"clock":         Clock,
	"budget": func(s string) (string, error) {
		n, currency, err := Budget(s, Currencies{}, 0)
		return fmt.Sprint(n, currency), err
	},
	"date and time": func(s string) (string, error) {
		at, err := DateTime(s, sydney, now)
		return sydney.In(at).Format(time.DateTime), err
	},
	"date": func(s string) (string, error) {
		at, err := Date(s, sydney, now)
		return sydney.Day(at), err
	},
}

// A result that starts with "!" is part of the refusal.
func TestExamples(t *testing.T) {
	for reader, cases := range map[string]map[string]string{
		"count":         {"010": "10", "1,000": "1000", "1 000": "1000", "2,5": "!whole number", "1.000": "!ambiguous", "-1": "!negative", "9999999999": "!too large"},
		"size":          {"2,5": "2500000000", "1,5GB": "1500000000", "1.5\u00a0gb": "1500000000", "64MiB": "67108864", "5 bytes": "5", "2 gigabytes": "2000000000", "0": "0", "2,500": "!use 2500 or 2.50", "1.000 MB": "!use 1000 MB or 1.00 MB", "0.1B": "!too small", "1 2": "!not a valid size", "1,2,3": "!not a valid size"},
		"size or bytes": {"20": "!20GB", "2,5": "!2,5GB", "0": "0", "20B": "20", "20000000000": "20000000000"},
		"startup size":  {"1024": "1024", "1,000MB": "1000000000", "1.000GB": "1000000000", "1,5GB": "1500000000"},
		"speed":         {"2,5": "2500000", "500 kB/s": "500000", "100 Mb/s": "!bits or bytes"},
		"duration":      {"7d": "168h0m0s", "10min": "10m0s", "90 min": "1h30m0s", "1,5 h": "1h30m0s", "1 Hour and 5 mins": "1h5m0s", "1d12h": "36h0m0s", "0": "0s", "10": "!no unit", "1M": "!months", "1h30": "!not a valid", "-1h": "!negative", "999999w": "!too large"},
		"minutes":       {"90": "90", "1,200": "1200", "2h": "120", "30s": "!whole number of minutes"},
		"amount":        {"200€": "200 EUR", "A$200": "200 AUD", "$200 AUD": "200 AUD", "AUD $200": "200 AUD", "eur 1.234,50": "1234.5 EUR", "1\u202f000\u00a0€": "1000 EUR", "1.000 EUR": "!use 1000 EUR or 1.00 EUR", "1,000 EUR": "!ambiguous", "$200": "!200 USD or 200 AUD", "200": "!no currency", "€200 USD": "!not a valid", "90 min": "!not a valid", "5 EUR/h": "!not a valid"},
		"amount in AUD": {"$200": "200 AUD"},
		"price":         {"0,70 €": "0.7 EUR", "€0.70": "0.7 EUR", "0.70 EUR/h": "0.7 EUR", "0.70 $/h": "0.7 USD", "£2 per hour": "2 GBP", "1.345 USD": "1.3450 USD", "1,345 EUR": "!ambiguous", "1.000 EUR": "!ambiguous", "5 EUR/day": "!not a valid", "0.1234567 EUR": "!six decimal"},
		"price in AUD":  {"0.70 $/h": "!0.70 USD or 0.70 AUD"},
		"startup price": {"3 ₪": "3 ILS", "3 ZŁ": "3 PLN", "120 円": "120 JPY", "1.000 EUR": "1 EUR", "0.70 €": "0.7 EUR", "0.70 $/H": "0.7 USD"},
		"rate":          {"1,65": "1.65 AUD", "$1.652": "1.6520 AUD"},
		"currency":      {"aud": "AUD", "€": "EUR", "$": "!USD or AUD"},
		"budget":        {"90 min": "5400000", "4 hrs": "14400000", "20€": "20000000EUR", "20": "!no unit", "0 EUR": "!zero"},
		"clock":         {"9am": "09:00", "12am": "00:00", "12 p.m.": "12:00", "5:30\u202fPM": "17:30", "17.30": "17:30", "17h30": "17:30", "0930": "09:30", "17": "17:00", "9:00": "09:00", "Noon": "12:00", "9": "!9am or 9pm", "2h": "!ambiguous", "17.5": "!not a valid", "24:00": "!not a valid", "13pm": "!not a valid"},
		"date and time": {"Yesterday at 5 pm": "2027-01-17 17:00:00", "18.01.2027 17.30": "2027-01-18 17:30:00", "18 Jan 2027": "2027-01-18 00:00:00", "01/02/2027 9:00": "!ambiguous"},
		"date":          {"Tomorrow": "2027-01-19", "today": "2027-01-18", "18.01.2027": "2027-01-18", "01.02.2027": "2027-02-01", "18/01/2027": "2027-01-18", "1/18/2027": "2027-01-18", "18th Jan 2027": "2027-01-18", "January 18, 2027": "2027-01-18", "01/02/2027": "!2027-02-01 for 1 February, or 2027-01-02 for 2 January", "2027-02-30": "!that day does not exist", "18.01.27": "!not a valid"},
	} {
		for text, want := range cases {
			got, err := readers[reader](text)
			if refusal, refused := strings.CutPrefix(want, "!"); refused && (err == nil || !strings.Contains(err.Error(), refusal)) || !refused && (err != nil || got != want) {
				t.Errorf("%s %q: got %s, %v; want %s", reader, text, got, err, want)
			}
		}
	}
}

func pick(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

func space(r *rand.Rand) string { return pick(r, "", " ", "  ", "\u00a0", "\u202f") }

// spell writes hundredths in the style of a random country.
func spell(r *rand.Rand, hundredths int64) string {
	style := [][2]string{{"", "."}, {"", ","}, {",", "."}, {".", ","}, {"\u202f", ","}, {"’", "."}}[r.IntN(6)]
	return fmt.Sprintf("%s%s%02d", strings.ReplaceAll(humanize.Comma(hundredths/100), ",", style[0]), style[1], hundredths%100)
}

func TestEverySpellingGivesTheSameValue(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	check := func(reader, text string, want any) {
		t.Helper()
		text = pick(r, "", " ", "\u200e", "\ufeff") + text + space(r)
		if got, err := readers[reader](text); err != nil || got != fmt.Sprint(want) {
			t.Fatalf("%s %q: got %s, %v; want %v", reader, text, got, err, want)
		}
	}
	for range 500 {
		n := 1 + r.Int64N(1<<r.IntN(24))
		check("count", pick(r, fmt.Sprint(n), humanize.Comma(n)), n)
		check("size", spell(r, n)+space(r)+pick(r, "", "GB", "gb", "G", "gigabytes"), n*GB/100)
		check("size", Decimal(n, GB), n)
		check("duration", spell(r, n)+space(r)+pick(r, "m", "min", "Minutes"), time.Duration(n)*time.Minute/100)
		euros := Money{n * micros / 100, "EUR"}
		symbol := pick(r, "€", "EUR", "eur", "Euro")
		text := pick(r, symbol+space(r)+spell(r, n), spell(r, n)+space(r)+symbol)
		check("amount", text, euros)
		check("price", text+pick(r, "", "/h", " / hr", " per hour"), euros)
		check("amount", Money{n * 1000, "EUR"}.String(), Money{n * 1000, "EUR"})

		at := now.Add(time.Duration(r.IntN(2_000_000)) * time.Minute)
		check("clock", at.Format(pick(r, "15:04", "15.04", "15h04", "1504", "3:04pm", "3.04 PM", "03:04:05 PM")), at.Format("15:04"))
		check("date", at.Format(pick(r, time.DateOnly, "2006/1/2", "02.01.2006", "2.1.2006", "2 Jan 2006", "January 2, 2006", "02-Jan-2006")), at.Format(time.DateOnly))
		slashes := at.Format(pick(r, "02/01/2006", "1/2/2006"))
		if at.Day() > 12 || at.Day() == int(at.Month()) {
			check("date", slashes, at.Format(time.DateOnly))
		} else if got, err := readers["date"](slashes); err == nil {
			t.Fatalf("%q was read as %s", slashes, got)
		}
	}
}

// Releases read startup settings with humanize.ParseBytes, time.ParseDuration and a strict price format.
func TestStartupSettingsKeepTheirMeaning(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 1000 {
		number := fmt.Sprint(1+r.IntN(999)) + pick(r, "", ".", ".5", ".000", ".125", ".2500")
		text := pick(r, number, "1,024", "12,000.5") + pick(r, "", " ") + pick(r, "", "B", "k", "kB", "Ki", "MiB", "mb", "G", "GiB")
		want, _ := humanize.ParseBytes(text)
		if got, err := StartupSize(text); err != nil || uint64(got) != want {
			t.Fatalf("size %q: got %d, %v; want %d", text, got, err, want)
		}
		text = number + pick(r, "ns", "µs", "ms", "s", "m", "h", "h30m", "s1h")
		span, _ := time.ParseDuration(text)
		if got, err := Duration(text, 0); err != nil || got != span {
			t.Fatalf("duration %q: got %s, %v; want %s", text, got, err, span)
		}
		whole, fraction, _ := strings.Cut(number, ".")
		if got, err := StartupPrice(number + " CHF"); err != nil || got != (Money{int64(integer(whole + (fraction + "000000")[:6])), "CHF"}) {
			t.Fatalf("price %q: got %s, %v", number, got, err)
		}
	}
}

func TestJunkIsRefusedWithAnExample(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	advice := regexp.MustCompile(`^".*" .*: use \S`)
	for range 1000 {
		var junk strings.Builder
		for range r.IntN(7) {
			junk.WriteString(pick(r, "0", "1", "12", "000", "2027", ".", ",", " ", "-", "/", ":", "e", "h", "GB", "K", "$", "€", "pm", "jan", "NaN", "\xff", "\x00", strings.Repeat("9", 45)))
		}
		for name, read := range readers {
			got, err := read(junk.String())
			if err == nil && strings.HasPrefix(got, "-") {
				t.Fatalf("%s %q: got %s", name, junk.String(), got)
			}
			if err != nil && (cluster.CodeOf(err) != cluster.Invalid || !advice.MatchString(err.Error()) || len(err.Error()) > 400) {
				t.Fatalf("%s %q: %v", name, junk.String(), err)
			}
		}
	}
}

func TestDurationsAreShownAsTheyAreTyped(t *testing.T) {
	for _, want := range []string{"0s", "500ms", "30s", "10m", "1m30s", "1h30m", "1h0m10s", "20h", "720h"} {
		d, err := Duration(want, 0)
		if got := FormatDuration(d); err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
