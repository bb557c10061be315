package forms

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// minTypeFields is how many GPU types the dialog offers to choose, in order of preference.
const minTypeFields = 3

// The values of the field "kind".
const (
	kindMachines   = "machines"
	kindContainers = "containers"
)

func typeField(i int) string { return fmt.Sprint("type", i+1) }

// rentingCurrencies returns the currency of the Verda account, and the one that the budget was entered in.
func rentingCurrencies(plan status.Plan) (billing, entered string) {
	billing = cmp.Or(firstCurrency(plan.Renting.Balance), plan.Costs.Budget.Currency, "EUR")
	_, entered = plan.Costs.Budget.Entered()
	return billing, cmp.Or(entered, billing)
}

// rentingFields returns the saved settings, without recommendations.
func rentingFields(plan status.Plan) fields {
	was := plan.Renting
	billing, currency := rentingCurrencies(plan)
	values := fields{
		"budget": budgetText(plan.Costs.Budget), "rate": budgetRate(plan.Costs, billing, currency),
		"max": unlessZero(was.MaxMachines, 1), "spot": strconv.FormatBool(was.Spot), "volume": was.Volume,
		"disk": unlessZero(was.DiskGB, 1), "image": was.Image, "target": unlessZero(was.TargetWait*100/60, 100),
		"price": exchange{}.priceText(was.MaxPrice.Hour), "kind": kindMachines, "container_image": was.ContainerImage,
	}
	if was.Containers {
		values["kind"] = kindContainers
	}
	shares := slices.DeleteFunc(slices.Clone(was.Account), func(item status.AccountItem) bool { return item.Kind != status.AccountSharedVolume })
	if was.MaxMachines == 0 && len(shares) == 1 {
		values["volume"] = shares[0].ID
	}
	types := make([]string, max(minTypeFields, len(was.Types)))
	copy(types, was.Types)
	for i, name := range types {
		values[typeField(i)] = name
	}
	return values
}

func (s *session) renting(ctx context.Context) (form, error) {
	plan, err := s.Planner.Do(ctx, status.Order{})
	was, values := plan.Renting, rentingFields(plan)
	billing, currency := rentingCurrencies(plan)
	if err == nil && was.MaxMachines == 0 { // Nothing has been saved yet.
		var advice RentingPreview
		advice, err = s.advise(ctx, plan, values, nil, exchange{From: billing})
		// A budget or a price is only saved if the request has it.
		values["type1"], values["max"] = advice.Fields["type1"], advice.Fields["max"]
	}
	return form{Values{values, was.On}, func(in *input) (string, error) {
		next := s.readRenting(in, was, exchange{From: billing})
		o := status.Order{Verb: "renting/on", Renting: &next, Rate: editedRate(in)}
		refuseRaiseByRate(in, "budget", plan.Costs.Budget)
		if in.edited("budget", "rate") {
			amount, err := typed.Amount(in.text["budget"], typed.Currencies{Default: currency})
			in.note(err)
			o.Amount = amount.String()
		}
		return s.order(ctx, in, o)
	}}, err
}

// readRenting reads the GPU fields.
func (s *session) readRenting(in *input, was status.Renting, unit exchange) operations.RentingSettings {
	next := was.RentingSettings
	next.MaxMachines, next.Spot, next.Types = required(in, "max", typed.Count), required(in, "spot", checkbox), chosenTypes(in.text)
	next.MaxPrice = required(in, "price", func(text string) (jobs.Price, error) { return unit.readPrice(text, was.MaxPrice) })
	if next.MaxPrice.Hour > 0 && s.view.Head.Level < operations.MaxPriceLevel { // an older leader would ignore it
		in.note(cluster.Errorf(cluster.Conflict, upgradeForPrice))
	}
	next.Containers, next.ContainerImage = in.text["kind"] == kindContainers, in.text["container_image"]
	if !next.Containers && in.text["kind"] != kindMachines {
		in.note(cluster.Errorf(cluster.Invalid, "Choose machines or containers."))
	}
	if next.Containers && s.view.Head.Level < operations.ContainersLevel {
		in.note(cluster.Errorf(cluster.Conflict, "Containers need every server to be upgraded. Until then, rent machines."))
	}
	if len(next.Types) > 0 || next.MaxPrice.Hour > 0 || next.Containers {
		next.Deployment = ""
	}
	if volume := in.text["volume"]; volume != was.Volume {
		next.Volume, next.Location = volume, ""
	}
	next.DiskGB, next.Image = optional(in, "disk", gigabytes), strings.TrimSpace(in.text["image"])
	if next.Image != "" && s.view.Head.Level < state.RentalDetailsLevel { // an older leader would ignore it
		in.note(cluster.Errorf(cluster.Conflict, "%s", cure.UpgradeForImage.Say()))
	}
	if in.edited("target") {
		next.TargetWait = optional(in, "target", targetSeconds)
	}
	if next.TargetWait != 0 && s.view.Head.Level < state.RentalDetailsLevel {
		in.note(cluster.Errorf(cluster.Conflict, "%s", cure.UpgradeForTargetWait.Say()))
	}
	return next
}

const upgradeForPrice = "A highest hourly price needs every server to be upgraded. Until then, choose a GPU type."

// chosenTypes reads the type fields in order, without blanks or repeats.
func chosenTypes(text fields) (types []string) {
	for i := 0; ; i++ {
		name, exists := text[typeField(i)]
		if !exists {
			return types
		}
		if name != "" && !slices.Contains(types, name) {
			types = append(types, name)
		}
	}
}

func gigabytes(text string) (int64, error) {
	bytes, err := typed.Size(text, typed.GB)
	return (bytes + typed.GB - 1) / typed.GB, err
}

// targetSeconds rounds up, so that a tiny target is refused instead of meaning "off".
func targetSeconds(text string) (int64, error) {
	d, err := typed.Duration(text, time.Minute)
	return int64(math.Ceil(d.Seconds())), err
}

// keepUntil reads the minimum rental time.
func (s *session) keepUntil(in *input) int64 {
	d, err := typed.Duration(in.text["hours"], time.Hour)
	in.note(err)
	return s.now.Add(d).UnixMilli()
}

func (s *session) rent(ctx context.Context) (form, error) {
	return form{Values{Fields: fields{"type": "", "spot": "false", "hours": "1", "dry_run": "false"}}, func(in *input) (string, error) {
		return s.order(ctx, in, status.Order{Verb: "renting/rent", Name: in.text["type"], Spot: required(in, "spot", checkbox), DryRun: required(in, "dry_run", checkbox), Until: s.keepUntil(in)})
	}}, nil
}

func (s *session) adopt(ctx context.Context) (form, error) {
	return form{Values{Fields: fields{"hours": "1"}}, func(in *input) (string, error) {
		return s.order(ctx, in, status.Order{Verb: "renting/adopt", Name: s.target, Until: s.keepUntil(in)})
	}}, nil
}
