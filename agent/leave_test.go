package agent

import (
	"context"
	"testing"
	"time"
)

// A failed leave must not stop a GPU machine from registering, or the servers would drop it.
func TestGPUMachineRegistersAgainAfterAFailedLeave(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		server := s.start("a", "queue,gateway")
		s.settled(1, 1)
		gpu := s.start("g", "gpu")
		s.until("the GPU machine to be seen", 20*time.Second, func() bool { return server.Here(gpu.Self.ID) })

		cancelled, cancel := context.WithCancel(context.Background())
		cancel()
		if err := gpu.Leave(cancelled, "test"); err == nil {
			t.Fatal("the cancelled leave succeeded")
		}
		failed := time.Now()
		s.until("the GPU machine to register again", time.Minute, func() bool {
			gpu.GPUOnly.Mu.Lock()
			defer gpu.GPUOnly.Mu.Unlock()
			return gpu.GPUOnly.Entered.After(failed)
		})
	})
}
