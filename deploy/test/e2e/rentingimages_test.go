//go:build e2e

package e2e_test

import "testing"

func TestRentOnAndDoctorFindRenamedImages(t *testing.T) {
	s := startRentingShop(t)
	doctor := func(want ...string) {
		t.Helper()
		cmd := s.command("doctor")
		out, _ := cmd.CombinedOutput() // other checks decide the exit code too
		s.check(cmd, string(out), cmd.ProcessState.ExitCode(), want...)
	}
	s.SetStock("", "", false, false)
	s.run("rent|on|--budget=5 EUR|--max=1|--types=1H100.80S.30V|--volume=models", 0, "with the image 24.04.cuda13.0", "The shared volume has 200 GB", "including software and free space")
	doctor("OK renting", "The dry run passed")

	s.SetImages("gpu-standard", "cpu-standard")
	doctor("FAIL renting", "Verda lists gpu-standard, cpu-standard")
	s.run("rent|on|--image=gpu", 1, `doesn't offer "gpu"`)
	s.run("rent|on|--image=gpu-standard|--disk=60", 0)
	s.run("rent|ls", 0, "with the image gpu-standard")
	doctor("OK renting", "with the image gpu-standard")

	s.SetImages("24.04.cuda14.0")
	s.run("rent|on|--image=|--disk=0", 0, "with the image 24.04.cuda14.0")
	if all := s.Instances(); len(all) > 0 {
		t.Errorf("a dry run rented %+v", all)
	}
}
