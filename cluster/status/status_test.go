package status

import (
	"math"
	"reflect"
	"strings"
	"testing"
)

func TestDiskForecastInWords(t *testing.T) {
	for seconds, want := range map[int64]string{
		FullUnknown: "-", FullNever: "never", 0: "now", 1: "in about 1 min", 7199: "in about 119 min", 7200: "in about 2 h", 172800: "in about 2 days",
		100e9 / 10:    "in more than a year", // 100 GB at 10 bytes per second is longer than a time.Duration can hold.
		math.MaxInt64: "in more than a year",
	} {
		if got := FullWords(seconds); got != want {
			t.Errorf("%d s: got %q, want %q", seconds, got, want)
		}
	}
}

func TestCostsAddUpPerCurrencyWithoutChangingCopies(t *testing.T) {
	var used Used
	used.Add(1000, 1_050_000, "USD")
	earlier := used
	used.Add(1000, 2_000_000, "USD")
	used.Add(1000, 500_000, "EUR")
	used.Add(1000, 0, "")
	if got := Sums(used.Cost).String(); got != "0.50 EUR + 3.05 USD" || used.GPU != 4000 {
		t.Errorf("%s for %d ms", got, used.GPU)
	}
	if got := Sums(earlier.Cost).String(); got != "1.05 USD" {
		t.Errorf("the copy changed to %s", got)
	}
}

func TestEmptyListsAreNotNull(t *testing.T) {
	shared := View{Templates: []Template{{}}}
	for _, filled := range []any{View{}.Filled(), Troubles{}.Filled(), shared.Filled().Classroom} {
		value := reflect.ValueOf(filled)
		for i := range value.NumField() {
			field := value.Type().Field(i)
			tag := field.Tag.Get("json")
			if field.Type.Kind() == reflect.Slice && value.Field(i).IsNil() && tag != "-" && !strings.Contains(tag, ",omit") {
				t.Errorf("%T.%s is null", filled, field.Name)
			}
		}
	}
	if shared.Filled().Templates[0].Runs == nil || shared.Templates[0].Runs != nil {
		t.Error("only the returned copy of a template should be filled")
	}
}

func TestMoneyIsRoundedAsOnThePage(t *testing.T) {
	for micro, want := range map[int64]string{0: "0.00 EUR", 1_004_999: "1.00 EUR", 1_005_000: "1.01 EUR", 999_999: "1.00 EUR", math.MaxInt64: "9223372036854.78 EUR"} {
		if got := Money(micro, "EUR"); got != want {
			t.Errorf("%d: got %q, want %q", micro, got, want)
		}
	}
}
