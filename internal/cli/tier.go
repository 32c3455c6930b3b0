package cli

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/shell/chart"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/policy"
)

func (a *app) tierCommand() *cobra.Command {
	c := a.connectFlags(&cobra.Command{Use: "tier", Short: "Move rows to other disks by their age"})
	c.AddCommand(a.tierSet(), a.tierPlan(), a.tierExplain(), a.tierRestore(), a.tierReport(), a.tierForecast())
	return group(c)
}

func (a *app) tierSet() *cobra.Command {
	return &cobra.Command{
		Use:   "set TABLE POLICY",
		Short: "Say on which tier rows are, by their age",
		Long: `Say on which tier the rows of a table are, by their age. They move by themselves.

  hot for 30 days       new rows are on tier hot for so long
  warm until 1 year     then on warm, until they are a year old
  then cold             and then on cold
  then vault tape and cloud   instead of the last tier: only in these vaults
  delete after 10 years
  keep hot while read more than 20 times a week

The age of a row is that of its date or timestamp. If the table has several such
columns, name one: "…; by ordered_at". "auto" removes the policy.`,
		Example:           "  tarn tier set orders 'hot for 30 days, warm until 1 year, then cold; delete after 10 years'\n  tarn tier set orders auto",
		Args:              args(cobra.ExactArgs(2)),
		ValidArgsFunction: a.completeTables(false),
		RunE: func(c *cobra.Command, args []string) error {
			if args[1] != wire.Auto {
				if _, err := policy.Parse(args[1]); err != nil {
					return err
				}
			}
			return a.withClient(c.Context(), func(n *client.Client) error { return a.setPolicy(c.Context(), n, args[0], args[1]) })
		},
	}
}

func (a *app) setPolicy(ctx context.Context, n *client.Client, table, text string) error {
	info, err := n.AlterTable(ctx, wire.AlterTable{Name: table, Options: &wire.TableOptions{StoragePolicy: text}})
	if err != nil {
		return err
	}
	if info.Options.StoragePolicy == "" {
		fmt.Fprintf(a.out, "%s has no storage policy any more; its rows stay where they are, until: tarn table alter %[1]s set tier=hot; or, for archived ones: tarn tier restore %[1]s\n", info.Name)
		return nil
	}
	fmt.Fprintf(a.out, "%s: %s\n", info.Name, info.Options.StoragePolicy)
	return nil
}

func (a *app) tierRestore() *cobra.Command {
	req := wire.RestoreRows{Wait: true}
	where := ""
	span := ""
	c := &cobra.Command{
		Use:   "restore TABLE",
		Short: "Bring archived rows back from their vaults, for a while",
		Long: `Bring archived rows back from their vaults, for a while. The command waits until they
are there. If it ends before, the rows come back all the same, as soon as their vault is
connected to a node.`,
		Example:           "  tarn tier restore orders --where \"ordered_at < DATE '2020-01-01'\" --for 7d",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTables(false),
	}
	c.Flags().StringVar(&where, "where", "", "`CONDITION` of the rows (default: all archived rows of the table)")
	c.Flags().StringVar(&span, "for", "7d", "`AGE` after which they are only in the vaults again")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		req.Table = args[0]
		req.For, err = parseSpan(span)
		if err == nil && where != "" {
			req.Where, err = sql.ParseExpr(where)
		}
		if err != nil {
			return err
		}
		return a.withProgress(c.Context(), func(ctx context.Context, n *client.Client) error {
			done, err := n.RestoreRows(ctx, req)
			if err == nil && done.Rows == 0 {
				fmt.Fprintln(a.out, "none of these rows is archived")
			} else if err == nil {
				fmt.Fprintf(a.out, "%s with %s are on the disks until %s\n", fault.Count(done.Rows, "row"), byteText(done.Bytes), done.Until.Format(time.DateOnly))
			}
			return err
		})
	}
	return c
}

func (a *app) tierPlan() *cobra.Command {
	c := &cobra.Command{
		Use:               "plan TABLE",
		Short:             "List the rows that are on their way to another tier",
		Example:           "  tarn tier plan orders",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTables(false),
		RunE: func(c *cobra.Command, args []string) error {
			return a.listPlaces(c.Context(), args[0], func(p wire.TierPlace) bool { return p.Tier != p.Target || p.Expired })
		},
	}
	return a.outputFlag(c)
}

func (a *app) tierExplain() *cobra.Command {
	c := &cobra.Command{
		Use:               "explain TABLE [PARTITION]",
		Short:             "Say why rows are on their tier, and when they move",
		Example:           "  tarn tier explain orders\n  tarn tier explain orders ordered_at_month=2025-03",
		Args:              args(cobra.RangeArgs(1, 2)),
		ValidArgsFunction: a.completeTables(false),
		RunE: func(c *cobra.Command, args []string) error {
			return a.listPlaces(c.Context(), args[0], func(p wire.TierPlace) bool { return len(args) == 1 || p.Partition == args[1] })
		},
	}
	return a.outputFlag(c)
}

// listPlaces prints the places of a table for which choose returns true.
func (a *app) listPlaces(ctx context.Context, table string, choose func(wire.TierPlace) bool) error {
	return a.withClient(ctx, func(n *client.Client) error {
		list, err := n.Tiers(ctx, table)
		if err != nil {
			return err
		}
		if len(list.Places) > 0 && !slices.ContainsFunc(list.Places, choose) {
			fmt.Fprintln(a.err, "nothing to show: all rows of the table are where they belong, or it has no such partition")
		}
		all := slices.DeleteFunc(list.Places, func(p wire.TierPlace) bool { return !choose(p) })
		type row = wire.TierPlace
		err = a.printList(
			texts("partition", all, func(r row) string { return r.Partition }),
			texts("tier", all, func(r row) string { return r.Tier }),
			texts("target", all, func(r row) string { return r.Target }),
			numbers("rows", all, func(r row) int64 { return r.Rows }),
			numbers("bytes", all, func(r row) int64 { return r.Bytes }),
			times("until", all, func(r row) time.Time { return r.Until }),
			texts("reason", all, func(r row) string { return r.Reason }),
		)
		if err == nil && a.output == "table" {
			a.printMoves(all, list.Rate)
		}
		return err
	})
}

// printMoves says how long all moves take, and what they save.
func (a *app) printMoves(all []wire.TierPlace, rate int64) {
	bytes := int64(0)
	saves := 0.0
	for _, p := range all {
		if p.Tier != p.Target && !p.Expired {
			bytes += p.Bytes
			saves += p.Saves
		}
	}
	if bytes == 0 || rate == 0 {
		return
	}
	took := time.Duration(2*bytes/rate+1) * time.Second // they are written and read back
	fmt.Fprintf(a.out, "\n%s move, in about %v.", byteText(bytes), took)
	if saves > 0 {
		fmt.Fprintf(a.out, " That saves %.2f a month.", saves)
	}
	fmt.Fprintln(a.out)
}

func (a *app) tierReport() *cobra.Command {
	c := &cobra.Command{
		Use:   "report",
		Short: "Show what the storage of each table costs in a month",
		Long: `Show how many bytes each table has on each tier, and what they cost in a month.
Redundancy is parity and further copies. A line without a table has older versions
and dropped tables.

The prices are those of the disks: tarn disk set ID cost=4`,
		Example: "  tarn tier report\n  tarn tier report --output json",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.withClient(c.Context(), func(n *client.Client) error {
				r, err := n.TierReport(c.Context())
				if err != nil {
					return err
				}
				return a.printTierReport(r)
			})
		},
	}
	return a.outputFlag(c)
}

// cloudPrices are those of S3 for a TB and month, in dollars (us-east-1, 2026).
var cloudPrices = []struct {
	class string
	cost  float64
}{{"S3 Standard", 23}, {"Standard-IA", 12.5}, {"Glacier Instant Retrieval", 4}, {"Deep Archive", 1}}

func (a *app) printTierReport(r wire.TierReport) error {
	type row = wire.TierShare
	err := a.printList(
		texts("table", r.Shares, func(r row) string { return r.Table }),
		texts("tier", r.Shares, func(r row) string { return r.Tier }),
		numbers("data", r.Shares, func(r row) int64 { return r.Data }),
		numbers("redundancy", r.Shares, func(r row) int64 { return r.Redundancy }),
		texts("cost", r.Shares, func(r row) string { return strconv.FormatFloat(r.Cost, 'f', 2, 64) }),
	)
	if err != nil || a.output != "table" {
		return err
	}

	data := int64(0)
	cost := 0.0
	for _, s := range r.Shares {
		data += s.Data
		cost += s.Cost
	}
	fmt.Fprintf(a.out, "\nIn a month this costs %.2f. All on the fastest tier: %.2f.\n", cost, r.Hot)
	fmt.Fprint(a.out, "The same data in the cloud, in dollars:")
	for i, p := range cloudPrices {
		if i > 0 {
			fmt.Fprint(a.out, ",")
		}
		fmt.Fprintf(a.out, " %s %.2f", p.class, float64(data)/1e12*p.cost)
	}
	fmt.Fprintln(a.out)
	if len(r.Free) > 0 {
		fmt.Fprintf(a.out, "%s without a price: tarn disk set %s cost=4\n", fault.Count(len(r.Free), "disk"), r.Free[0])
	}
	return nil
}

// forecast is what a storage policy will cost, month by month.
type forecast struct {
	policy   *policy.Policy
	rows     []policy.Rows // those of now
	perMonth float64       // new bytes
	prices   map[string]float64
}

// costs is what storage costs in a month.
type costs struct {
	month         time.Time
	bytes         int64
	cost, fastest float64 // by the policy, and if all rows stayed on the first tier
}

func (a *app) tierForecast() *cobra.Command {
	months := 24
	every := 1
	text := ""
	arriving := ""
	var prices map[string]string
	svg := ""
	c := &cobra.Command{
		Use:   "forecast [TABLE]",
		Short: "Show what the storage of a table will cost, month by month",
		Long: `Show what the storage of a table will cost, month by month, if as many new rows
arrive as in the last one. fastest is the price without a policy.

With --policy it needs no table and no cluster.`,
		Example: "  tarn tier forecast orders --chart\n" +
			"  tarn tier forecast --policy 'hot for 30 days, then cold' --new 800GB --price hot=25,cold=4 --months 120 --every 12 --svg cost.svg",
		Args:              args(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeTables(false),
	}
	c.Flags().IntVar(&months, "months", months, "`N` months from now")
	c.Flags().IntVar(&every, "every", every, "`N` list only each Nth month")
	c.Flags().StringVar(&text, "policy", "", "`POLICY` instead of that of the table")
	c.Flags().StringVar(&arriving, "new", "", "`SIZE` of the new rows in a month, on the disks")
	c.Flags().StringToStringVar(&prices, "price", nil, "`TIER=PRICE,…` of a TB and month, instead of those of the disks")
	c.Flags().StringVar(&svg, "svg", "", "`FILE` for a picture")
	c.Flags().BoolVar(&a.chart, "chart", false, "draw the costs")
	c.RunE = func(c *cobra.Command, args []string) error {
		if every < 1 {
			return fault.Errorf(fault.InvalidArgument, "--every is %d; want at least 1 month", every)
		}
		if months < 1 || months > 1200 {
			return fault.Errorf(fault.InvalidArgument, "a forecast has 1 to 1200 months")
		}
		f := &forecast{prices: map[string]float64{}}
		if len(args) == 1 {
			err := a.withClient(c.Context(), func(n *client.Client) error { return f.read(c.Context(), n, args[0]) })
			if err != nil {
				return err
			}
		}
		if err := f.set(text, arriving, prices); err != nil {
			return err
		}
		year, month, _ := time.Now().UTC().Date()
		return a.printForecast(f.costs(time.Date(year, month, 1, 0, 0, 0, 0, time.UTC), months), every, svg)
	}
	return a.outputFlag(c)
}

// read reads the rows of a table, its policy and the prices of the disks.
func (f *forecast) read(ctx context.Context, n *client.Client, table string) error {
	list, err := n.Tiers(ctx, table)
	if err != nil {
		return err
	}
	f.policy, err = policy.Parse(list.Policy)
	if err != nil {
		return err
	}
	report, err := n.TierReport(ctx)
	if err != nil {
		return err
	}
	data := int64(0)
	stored := int64(0)
	for _, s := range report.Shares {
		data += s.Data
		stored += s.Data + s.Redundancy
	}

	for _, p := range list.Places {
		r := policy.Rows{Bytes: float64(p.Bytes) * float64(stored) / float64(max(data, 1))}
		if !p.Newest.IsZero() { // otherwise it never becomes old
			r.Age = max(0, time.Since(p.Newest))
		}
		f.rows = append(f.rows, r)
		if r.Age < policy.Month {
			f.perMonth += r.Bytes
		}
	}
	f.prices = report.Prices
	return nil
}

// set replaces what flags name.
func (f *forecast) set(text, arriving string, prices map[string]string) (err error) {
	if text != "" {
		f.policy, err = policy.Parse(text)
		if err != nil {
			return err
		}
	}
	if f.policy == nil {
		return fault.Errorf(fault.InvalidArgument, "name a table, or give a --policy").WithHint("tarn tier forecast --policy '%s' --new 1TB --price hot=25,warm=12,cold=4", policy.Example)
	}
	switch arriving {
	case "0":
		f.perMonth = 0
	case "":
		if f.perMonth == 0 && len(f.rows) == 0 {
			return fault.Errorf(fault.InvalidArgument, "there are no rows yet").WithHint("say how many arrive in a month: --new 1TB")
		}
	default:
		bytes, err := parseBytes(arriving)
		if err != nil {
			return err
		}
		f.perMonth = float64(bytes)
	}
	if f.prices == nil { // no disk has one
		f.prices = map[string]float64{}
	}
	for tier, price := range prices {
		if !slices.Contains(tiering.Tiers, tier) {
			return fault.Errorf(fault.InvalidArgument, "there is no tier %q; the tiers are %s", tier, strings.Join(tiering.Tiers, ", "))
		}
		f.prices[tier], err = parsePrice(price)
		if err != nil {
			return err
		}
	}
	for _, s := range f.policy.Steps {
		if _, known := f.prices[s.Tier]; !known {
			return fault.Errorf(fault.InvalidArgument, "the price of tier %s is not known", s.Tier).WithHint("--price %s=4, or tarn disk set ID cost=4", s.Tier)
		}
	}
	return nil
}

func (f *forecast) costs(now time.Time, months int) []costs {
	const terabyte = 1e12
	all := make([]costs, months+1)
	for m, tiers := range f.policy.Forecast(f.rows, f.perMonth, months) {
		all[m].month = now.AddDate(0, m, 0)
		for tier, bytes := range tiers {
			all[m].bytes += int64(bytes)
			all[m].cost += bytes / terabyte * f.prices[tier]
		}
		all[m].fastest = float64(all[m].bytes) / terabyte * f.prices[f.policy.Steps[0].Tier]
	}
	return all
}

// printForecast prints costs as a list or a chart, and writes a picture of them to a file if svg names one.
func (a *app) printForecast(all []costs, every int, svg string) error {
	month := func(c costs) time.Time { return c.month }
	s, drawn := listOf(times("month", all, month), amounts("cost", all, func(c costs) float64 { return c.cost }), amounts("fastest", all, func(c costs) float64 { return c.fastest }))
	if svg != "" {
		text, err := chart.SVG(s, one(drawn))
		if err == nil {
			err = os.WriteFile(svg, []byte(text), 0o644)
		}
		if err != nil {
			return err
		}
	}
	if a.chart {
		return a.printChart(s, one(drawn))
	}

	cost := 0.0
	fastest := 0.0
	var some []costs
	for m, c := range all {
		cost += c.cost
		fastest += c.fastest
		if m%every == 0 {
			some = append(some, c)
		}
	}
	err := a.printList(
		texts("month", some, func(c costs) string { return c.month.Format("2006-01") }),
		numbers("bytes", some, func(c costs) int64 { return c.bytes }),
		amounts("cost", some, func(c costs) float64 { return c.cost }),
		amounts("fastest", some, func(c costs) float64 { return c.fastest }),
	)
	if err == nil && a.output == "table" {
		fmt.Fprintf(a.out, "\nIn %d months this costs %.0f. All on the fastest tier: %.0f.\n", len(all), cost, fastest)
	}
	return err
}
