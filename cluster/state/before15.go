package state

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// These functions remove the fields that servers below level 15 would not store.

func withoutBucket(c *catalogue.Put) cluster.Command {
	older := *c
	older.Model.Bucket, older.Model.Replace = catalogue.BucketFile{}, 0
	return &older
}

func withoutKeptBody(c *jobs.Finish) cluster.Command {
	older := *c
	older.KeepBody = false
	return &older
}

func recipeBefore15(r jobs.Recipe) jobs.Recipe {
	r.Work, r.Provenance.FullSize, r.Provenance.Proposed = jobs.Work{}, "", false
	return r
}

func withoutWork(c *jobs.Submit) cluster.Command {
	older := *c
	older.Recipe = recipeBefore15(c.Recipe)
	return &older
}

func withoutWishWork(c *dailies.Ask) cluster.Command {
	older := *c
	older.Job.Recipe = recipeBefore15(c.Job.Recipe)
	return &older
}

func withoutRevision(c *files.PutDoc) cluster.Command {
	older := *c
	older.IfRevision = ""
	return &older
}

func withoutVolume(c *catalogue.Hold) cluster.Command {
	return &catalogue.Hold{Holding: c.WithoutVolume()}
}

func withoutMaxPrice(c *operations.SetRenting) cluster.Command {
	older := *c
	older.MaxPrice, older.Containers, older.ContainerImage = jobs.Price{}, false, ""
	return &older
}

func withoutPlacement(c *operations.PutRented) cluster.Command {
	older := *c
	older.WithoutVolume, older.Replaces, older.Container, older.Member = false, "", false, ""
	return &older
}

func withoutFormerDefaults(c *course.SetDefaults) cluster.Command {
	return &course.SetDefaults{Defaults: c.Defaults}
}
