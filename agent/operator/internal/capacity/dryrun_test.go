package capacity_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func (w *workshop) addTemplateModel(name string, gb int64) {
	w.t.Helper()
	w.commit(&catalogue.Put{Deed: catalogue.Noted, Model: catalogue.Model{
		ID: catalogue.ID{Folder: "checkpoints", Name: name + ".safetensors"}, Facts: catalogue.Facts{Size: gb * 1e9},
		Link: "https://example.net/" + name, Templates: []string{name},
	}})
}

// wantSettingsRefused also checks that nothing was stored, not even the budget.
func (w *workshop) wantSettingsRefused(s operations.RentingSettings, texts ...string) {
	w.t.Helper()
	s.MaxMachines = 1
	if s.Types == nil {
		s.Types = []string{h100}
	}
	before := w.index
	_, err := w.try(status.Order{Verb: "renting/on", Renting: &s, Amount: "500 " + w.accountCurrency()})
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(err), text) || w.index != before {
			w.t.Errorf("got %v after %d commits, want a refusal with %q", err, w.index-before, text)
		}
	}
}

func (w *workshop) accountCurrency() string {
	w.order(status.Order{Verb: "renting/refresh"})
	for currency := range w.plan().Renting.Balance {
		return currency
	}
	return ""
}

func (w *workshop) rentOneNow() verdamock.Instance {
	w.t.Helper()
	w.order(status.Order{Verb: "renting/rent"})
	all := w.mock.Instances()
	return all[len(all)-1]
}

func (w *workshop) wantNoProblems() {
	w.t.Helper()
	if all := w.problems(); len(all) > 0 {
		w.t.Errorf("got problems: %+v", all)
	}
}

func TestRentsWithTodaysImageNames(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		if in := w.rentOneNow(); in.Image != "24.04.cuda13.0" || in.DiskGB != 100 {
			t.Errorf("got the image %q on %d GB", in.Image, in.DiskGB)
		}
	})
}

func TestNoStockNeitherBlocksRentOnNorHidesAnImageProblem(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.SetStock("", "", false, false)
		w.mock.SetImages("gpu-standard", "24.04.base")
		w.wantSettingsRefused(operations.RentingSettings{}, "no usable image", "gpu-standard, 24.04.base", "enter an Ubuntu image")
		w.wantSettingsRefused(operations.RentingSettings{Image: "gpu-standart"}, `doesn't offer "gpu-standart"`, "gpu-standard")
		w.turnOn(operations.RentingSettings{Image: " gpu-standard "})
		w.wantMachines(0, 0)
		w.mock.SetStock("", "", false, true)
		if in := w.rentOneNow(); in.Image != "gpu-standard" {
			t.Errorf("got the image %q, want the admin's", in.Image)
		}
	})
}

func TestNamedImageIsRefusedUntilEveryServerCanStoreIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorkshop(t, 1, state.RentalDetailsLevel-1)
		w.wantSettingsRefused(operations.RentingSettings{Image: "24.04.cuda13.0"}, "Upgrade the others")
		w.turnOn(operations.RentingSettings{})
	})
}

func TestRenamedImagesAreReportedBeforeAMachineIsNeeded(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.mock.SetImages("gpu-standard")
		w.until("09:05")
		w.wantProblem("dry run", "Verda lists gpu-standard")
		if !slices.ContainsFunc(w.problems(), func(p status.Problem) bool { return p.Level == status.Fail }) {
			t.Errorf("no type can be rented, but there are only warnings: %+v", w.problems())
		}

		lower := w.plan().Renting.RentingSettings
		lower.MaxMachines = 1
		if words := w.order(status.Order{Verb: "renting/on", Renting: &lower}); !strings.Contains(words, "limit of 1 machine") || !strings.Contains(words, "no usable image") {
			t.Errorf("lowering the limit: got %q", words)
		}

		w.mock.SetImages("ubuntu2404-cu132")
		if words := w.order(status.Order{Verb: capacity.VerbDryRun}); !strings.Contains(words, h100+" with the image ubuntu2404-cu132") {
			t.Errorf("got %q", words)
		}
		w.wantNoProblems()
		w.wantMachines(0, 0)
	})
}

func TestTypeWithoutAnImageFallsBackToTheNext(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Types: []string{"1V100.6V", h100}})
		w.mock.SetImages("24.04.cuda13.0")
		if in := w.rentOneNow(); in.Type != h100 {
			t.Errorf("got %s, want %s", in.Type, h100)
		}
	})
}

func TestUnreachableVerdaDoesNotFailTheDryRun(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.mock.Inject("GET /images", verdamock.ServerError)
		if _, err := w.try(status.Order{Verb: capacity.VerbDryRun}); !strings.Contains(fmt.Sprint(err), "Couldn't finish the dry run") {
			t.Errorf("got %v", err)
		}
		w.wantNoProblems()
	})
}

func TestModelsThatWontFitAreFoundBeforeAnyMoneyIsSpent(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.addTemplateModel("ltx", 123)
		w.mock.AddSharedVolume("plus-ten", "FIN-02", 133)
		w.mock.AddSharedVolume("models", "FIN-02", 150)
		w.wantSettingsRefused(operations.RentingSettings{Volume: "plus-ten"}, "plus-ten has 133 GB, but the models (123 GB) need 148 GB", "Enlarge")
		w.wantSettingsRefused(operations.RentingSettings{DiskGB: 100}, "disk has 100 GB, but the models (123 GB) need 176 GB", "--disk=0")
		w.turnOn(operations.RentingSettings{Volume: "models"})
		w.wantNoProblems()

		w.addTemplateModel("wan", 30)
		w.wantProblem("dry run", "models has 150 GB, but the models (153 GB) need 182 GB")
		if in := w.rentOneNow(); in.DiskGB != 100 {
			t.Errorf("got a %d GB disk beside a shared volume, want 100", in.DiskGB)
		}
	})
}

func TestDiskFollowsTheTemplates(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.addTemplateModel("ltx", 123)
		w.turnOn(operations.RentingSettings{})
		first := w.rentOneNow()
		w.addTemplateModel("wan", 100)
		if second := w.rentOneNow(); first.DiskGB != 196 || second.DiskGB != 298 {
			t.Errorf("got disks of %d and %d GB, want 196 and 298", first.DiskGB, second.DiskGB)
		}
	})
}

func TestRecordedFreeSpaceWarnsButNeverRefusesSettings(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.addTemplateModel("ltx", 123)
		id := w.mock.AddSharedVolume("models", "FIN-02", 220)
		record := func(capacity int64) {
			w.commit(&catalogue.Hold{Holding: catalogue.Holding{
				Node: catalogue.SharedVolume, Volume: catalogue.Volume{ID: id, Capacity: capacity, Spare: 8e9},
				Copies: []catalogue.Copy{{ID: catalogue.ID{Folder: "checkpoints", Name: "ltx.safetensors"}, Size: 123e9, Protected: true}},
			}})
		}
		record(220e9)
		w.addTemplateModel("wan", 30)
		w.turnOn(operations.RentingSettings{Volume: "models"})
		w.wantProblem("dry run", "models had 22 GB too little free space")
		record(190e9) // before it was enlarged
		w.wantNoProblems()
	})
}
