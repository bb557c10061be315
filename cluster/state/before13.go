package state

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/sharing"
)

// Servers below RentalDetailsLevel would drop these fields, and their tables would then differ.

func withoutImage(c *operations.SetRenting) cluster.Command {
	older := *c
	older.Image, older.TargetWait = "", 0
	return &older
}

func withoutFailure(c *operations.PutRented) cluster.Command {
	older := *c
	older.Failure, older.Log = "", ""
	return &older
}

func withoutEnteredAmount(c *operations.SetBudget) cluster.Command {
	older := *c
	older.EnteredAmount, older.EnteredCurrency = 0, ""
	return &older
}

func withoutNeedsProof(c *catalogue.Put) cluster.Command {
	older := *c
	older.Model.Sources = slices.Clone(c.Model.Sources)
	for i := range older.Model.Sources {
		older.Model.Sources[i].NeedsProof = false
	}
	return &older
}

func withoutProvenance(c *jobs.Submit) cluster.Command {
	older := *c
	older.Recipe.Provenance = jobs.Provenance{}
	return &older
}

func withoutWishProvenance(c *dailies.Ask) cluster.Command {
	older := *c
	older.Job.Recipe.Provenance = jobs.Provenance{}
	return &older
}

func withoutUncleaned(c *sharing.Put) cluster.Command {
	older := *c
	older.AllowUncleaned = false
	return &older
}
