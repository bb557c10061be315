package recommend

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	suggestedModels = 3       // GPU models that a suggested price covers
	priceStep       = 100_000 // in micro-units
	maxNamed        = 3       // types in one sentence
)

// Choice decides and explains what some renting settings rent at the current prices and stock.
type Choice struct {
	Workload Workload
	Offers   []status.Offer
	Settings operations.RentingSettings
	History  history.History
	// VolumeDeleted is set if the settings' shared volume no longer exists.
	VolumeDeleted bool
}

func (c Choice) price(o status.Offer) jobs.Price {
	price, _ := terms(o, c.Settings.Spot)
	return price
}

func (c Choice) hasPrice() bool { return c.Settings.MaxPrice.Hour > 0 }

// OverPrice reports whether a type costs more than the highest hourly price, if there is one.
func (c Choice) OverPrice(o status.Offer) bool {
	return c.hasPrice() && c.LowestPrice(o) > c.Settings.MaxPrice.Hour
}

func (c Choice) preferred() (out []status.Offer) {
	for _, name := range c.Settings.Types {
		if o := c.Offer(name); o.Type != "" {
			out = append(out, o)
		}
	}
	return out
}

// Order returns the types that the settings allow, whatever their stock: the admin's own and, if she has
// approved a price, the rehearsed ones and then any others that fit. Those that have proved too small come last.
func (c Choice) Order() []status.Offer {
	order := c.preferred()
	if !c.hasPrice() {
		return order
	}
	if c.Settings.TargetWait > 0 { // These settings may not have been saved yet.
		c.Workload.planned = 0
	}
	for _, o := range append(c.rehearsed(), c.Workload.Rank(c.Offers, c.Settings.Spot, c.Settings.MaxMachines)...) {
		if !slices.ContainsFunc(order, func(earlier status.Offer) bool { return earlier.Type == o.Type }) {
			order = append(order, o)
		}
	}
	return moveLast(slices.DeleteFunc(order, c.OverPrice), func(o status.Offer) bool { return c.isLastResort(o.Type) })
}

// Expected returns the type that a class would get, at its price there. If all are sold out, it returns
// the first that is allowed, or else the zero value.
func (c Choice) Expected() status.Offer {
	if next, found := c.Next(); found {
		o := c.Offer(next.Type)
		if c.Settings.Spot { // even if it falls back to on-demand
			o.SpotPrice = next.Price
		} else {
			o.Price = next.Price
		}
		return o
	}
	if order := c.Order(); len(order) > 0 {
		return order[0]
	}
	return status.Offer{}
}

// ExpectedPrice is the hourly price of Expected, or else the highest.
func (c Choice) ExpectedPrice() jobs.Price {
	price := c.price(c.Expected())
	if price.Hour == 0 || c.hasPrice() && price.Hour > c.Settings.MaxPrice.Hour {
		return c.Settings.MaxPrice
	}
	return price
}

// Automatic names the type that would be rented in the settings' location if the admin listed none. It is
// "" without such stock, and until the templates' needs are known.
func (c Choice) Automatic() string {
	c.Settings.Types, c.Settings.MaxPrice.Hour = nil, cmp.Or(c.Settings.MaxPrice.Hour, math.MaxInt64)
	all := c.Placements("", false)
	if len(all) == 0 || len(c.Workload.templates) == 0 || c.Workload.unknownMainModel != "" {
		return ""
	}
	return all[0].Type
}

// HighestPrice returns the approved price, or else that of the most expensive preferred type.
func (c Choice) HighestPrice() jobs.Price {
	highest := c.Settings.MaxPrice
	for _, o := range c.preferred() {
		if !c.hasPrice() && c.price(o).Hour > highest.Hour {
			highest = c.price(o)
		}
	}
	return highest
}

// SuggestedPrice covers the preferred and rehearsed types, the best single-GPU type, and the cheapest of three GPU
// models that are in stock somewhere. It adds 10% for price rises, and is 0 if no type qualifies.
// It uses on-demand prices, which a class falls back to from spot.
func (c Choice) SuggestedPrice() (hourly int64) {
	c.Settings.Spot = false
	if c.Settings.TargetWait > 0 { // The price must still do if more people join.
		c.Workload.participants = max(c.Workload.participants, assumedParticipants)
	}
	singles := slices.DeleteFunc(c.Workload.Rank(c.Offers, c.Settings.Spot, 0), func(o status.Offer) bool { return o.GPUs > 1 })
	singles = moveLast(singles, func(o status.Offer) bool { return c.isLastResort(o.Type) })
	rehearsed := c.rehearsed()
	for _, o := range slices.Concat(c.preferred(), rehearsed[:min(1, len(rehearsed))], singles[:min(1, len(singles))]) {
		hourly = max(hourly, c.price(o).Hour)
	}
	slices.SortStableFunc(singles, func(a, b status.Offer) int { return cmp.Compare(c.price(a).Hour, c.price(b).Hour) })
	models := map[string]bool{}
	for _, o := range singles {
		if len(models) < suggestedModels && len(locations(o, c.Settings.Spot)) > 0 {
			hourly, models[o.GPU] = max(hourly, c.price(o).Hour), true
		}
	}
	return (hourly + hourly/10 + priceStep - 1) / priceStep * priceStep
}

func elsewhere(o status.Offer, spot bool) []string {
	if spot {
		return o.SpotStockElsewhere
	}
	return o.StockElsewhere
}

// locations returns every location that has a type in stock.
func locations(o status.Offer, spot bool) []string {
	if spot {
		return slices.Concat(o.SpotStock, o.SpotStockElsewhere)
	}
	return slices.Concat(o.Stock, o.StockElsewhere)
}

// Notes says what would be rented now, and what happens if that sells out.
func (c Choice) Notes() []Note {
	w, expected := c.Workload, c.Expected()
	if len(w.Rank(c.Offers, c.Settings.Spot, 0)) == 0 && expected.Type == "" {
		return []Note{w.whyNothingFits(c.Offers)}
	}
	var notes []Note
	switch {
	case expected.Type == "" && c.hasPrice():
		return []Note{warning("No type that fits your templates is within this price. %s", w.describeStock(c.Offers, c.Settings.Spot))}
	case expected.Type == "":
		return []Note{warning("Enter a highest hourly price, or choose a GPU type.")}
	case len(c.Placements("", false)) == 0:
		notes = append(notes, warning("These types are sold out in %s. %s", cmp.Or(c.Settings.Location, "every location"), w.describeStock(c.Offers, c.Settings.Spot)))
	}
	if next, found := c.Next(); found {
		notes = append(notes, c.nextNotes(next)...)
	}
	if c.hasPrice() && len(c.Order()) == 1 {
		notes = append(notes, warning("This price leaves no alternative to %s.", label(expected)))
	}
	if why := c.NoFallback(); why != "" {
		notes = append(notes, warning("%s.", why))
	}
	return slices.Concat(notes, w.fitNotes(expected), c.elsewhereNotes())
}

func (c Choice) elsewhereNotes() []Note {
	if !c.hasPrice() || c.Settings.Volume == "" || c.Settings.Containers {
		return nil
	}
	order, download, home := c.Order(), c.Workload.WithoutVolume(), cmp.Or(c.Settings.Location, "your volume's location")
	if c.Workload.NeedsVolume() {
		return []Note{warning("If %s has none of these, nothing is rented elsewhere, because every template has a model that can't be downloaded. Check their links and tokens on the Templates page.", home)}
	}
	notes := []Note{note("If %s has none of these, a scheduled class rents elsewhere, without the shared volume. It also goes without a volume that won't mount.", home)}
	if download.Bytes > 0 {
		first := slices.IndexFunc(order, func(o status.Offer) bool { return len(elsewhere(o, c.Settings.Spot)) > 0 })
		price := c.price(order[max(0, first)])
		notes[0].Text += fmt.Sprintf(" Each machine then needs a larger disk, and about %.0f min to download %s.", download.Time.Minutes(), size(download.Bytes))
		notes[0].PerMachine = status.Sums{price.Currency: price.Of(download.Time)}
	}
	if len(download.Unavailable) > 0 {
		notes = append(notes, warning("These templates can't run there, because a model has no link or needs access: %s.", english.WordSeries(download.Unavailable, "and")))
	}
	return notes
}

// describeStock names the cheapest fitting types that are in stock anywhere, on demand and as spot.
func (w Workload) describeStock(offers []status.Offer, spotFirst bool) string {
	var sentences []string
	for _, spot := range []bool{spotFirst, !spotFirst} {
		fitting := w.Rank(offers, spot, 0)
		slices.SortStableFunc(fitting, func(a, b status.Offer) int { return cmp.Compare(a.Price.Hour, b.Price.Hour) })
		var named []string
		for _, o := range fitting {
			if where := locations(o, spot); len(where) > 0 && len(named) < maxNamed {
				price, _ := terms(o, spot)
				named = append(named, fmt.Sprintf("%s in %s (%s)", label(o), english.WordSeries(where, "and"), w.Money(price.Hour, price.Currency)))
			}
		}
		kind := "on demand"
		if spot {
			kind = "as spot"
		}
		sentences = append(sentences, fmt.Sprintf("In stock %s: %s.", kind, cmp.Or(strings.Join(named, "; "), "nothing that fits, in any location")))
	}
	return strings.Join(sentences, " ")
}
