# The toolchain and the flags of every go command. All programs, tests and checkouts share them, and so compile each
# package once. docs/internals/build.md has the gain of each flag.

export GO          ?= go
export CGO_ENABLED ?= 0
export CGO_CFLAGS  ?= -O2 $(if $(DEBUG),-g)

# The kernels of format/kern are SIMD with Go 1.26 and its experiment simd. Another release of Go downloads that
# toolchain. They are scalar with "GOEXPERIMENT= make build", and with "make build GOTOOLCHAIN=local" on a later
# release. Recursive makes inherit the choice.
ifndef TARN_GO
  ifneq ($(filter-out help clean,$(or $(MAKECMDGOALS),build)),)
    CHOSEN_GO := $(if $(findstring command,$(origin GOTOOLCHAIN)),$(GOTOOLCHAIN))
    export TARN_GO := $(shell deploy/build/toolchain.sh $(GO) $(CHOSEN_GO) || echo error toolchain.sh failed)
  endif
endif
ifeq ($(firstword $(TARN_GO)),error)
  $(error $(filter-out error,$(TARN_GO)))
endif
ifneq ($(word 2,$(TARN_GO)),)
  export GOTOOLCHAIN := $(word 2,$(TARN_GO))
endif
export GOEXPERIMENT ?= $(filter simd,$(TARN_GO))

TAGS := netgo,osusergo,arrow_json_stdlib,duckdb_arrow

# Packages outside Tarn's hot paths are compiled without inlining.
COLD := apache/arrow-go/v18/arrow/compute apache/arrow-go/v18/arrow/scalar miekg/dns minio/minio-go/v7 tinylib/msgp \
  prometheus/procfs reeflective pelletier spf13 jedib0t vbauerster \
  $(addprefix tarnlake/tarn/,cmd/tarn/internal/cli daemon/storage/offline daemon/cluster/health)

override GOFLAGS += -trimpath -buildvcs=false -vet=off -tags=$(TAGS) '-toolexec=env GOGC=400 GOMEMLIMIT=2GiB' \
  $(if $(DEBUG),,-gcflags=all=-dwarf=false $(foreach p,$(COLD),'-gcflags=github.com/$(p)/...=-dwarf=false -l'))
export GOFLAGS
