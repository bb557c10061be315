package system_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
)

func TestUpdatesAreMergedAndDeliveredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		updates := system.NewUpdates()
		for _, u := range []cluster.User{"bob", "ann", "bob"} {
			updates.Notify(u)
		}
		time.AfterFunc(time.Second, func() { updates.Notify("ann") })
		for _, want := range [][]cluster.User{{"ann", "bob"}, {"ann"}, nil} {
			if got := updates.Next(ctx); !slices.Equal(got, want) || (ctx.Err() != nil) != (want == nil) {
				t.Fatalf("Next = %v with context error %v, want %v", got, ctx.Err(), want)
			}
		}
	})
}
