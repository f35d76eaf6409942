# What clients were told against what is true: reads the clients' logs (client.c) as they grow and the rows of the primary.
#
#   my $j = ChaosJudge->new(folder => $dir, clients => 16, sql => sub { my ($sql) = @_; ... });
#   $j->step;      # every transaction that ended since the last step: told = true, once, in the order of real time
#   $j->final;     # all of them once more, and every account against every row
#   $j->{count}    # name => number;   $j->{bad}: sentences, one for each violation
package ChaosJudge;

use strict;
use warnings;

our $ddl = <<'END';
CREATE TABLE acct (id int PRIMARY KEY, bal bigint NOT NULL) WITH (fillfactor = 50);
CREATE TABLE keyed (client int, seq int, a int, b int, x int DEFAULT 0,
    tli text DEFAULT left(pg_walfile_name(pg_current_wal_insert_lsn()), 8), lsn pg_lsn DEFAULT pg_current_wal_insert_lsn(),
    node text DEFAULT current_setting('cluster_name'), PRIMARY KEY (client, seq));
CREATE TABLE plain (LIKE keyed INCLUDING DEFAULTS);
CREATE INDEX ON plain (client, seq);
INSERT INTO acct SELECT i, 1000 FROM generate_series(0, 99) i;
GRANT ALL ON acct, keyed, plain TO app;
END

my $rows = '(SELECT * FROM keyed UNION ALL SELECT * FROM plain)';
my $balances = <<"END";
SELECT count(*) FROM acct LEFT JOIN (SELECT id, sum(d) AS d FROM (SELECT a AS id, -x AS d FROM $rows r1 WHERE x > 0
    UNION ALL SELECT b, x FROM $rows r2 WHERE x > 0) m GROUP BY id) s USING (id) WHERE bal <> 1000 + coalesce(d, 0)
END

# Options: folder, clients, sql (runs on the present primary; dies if it cannot), asynchronous (losses are not violations).
sub new
{
    my ($class, %o) = @_;
    return bless {
        %o,
        at    => [ (0) x $o{clients} ],    # read so far of each log
        upto  => [ (0) x $o{clients} ],    # judged so far
        last  => [ (0) x $o{clients} ],    # when the last commit ended
        told  => [ ('') x $o{clients} ],   # outcome by seq, a byte each
        count => { map { $_ => 0 } qw(transactions committed refused unknown_08007 unknown_lost lost_connections reads reads_failed lost rolled_back) },
        bad   => [],
        lost  => [],
        seen  => [],                       # [end, tli, lsn] of what ended lately
        older => [ 0, '', 0 ],             # the greatest of what is not in `seen`, and until when
        longest => 0,
    }, $class;
}

sub _bad { my ($self, $text) = @_; push @{ $self->{bad} }, $text }

# New complete lines of one client; of each that may be in the tables a record.
sub _read_client
{
    my ($self, $i) = @_;
    my @new;
    open my $in, '<', "$self->{folder}/client.$i" or return;
    seek $in, $self->{at}[$i], 0;
    while (my $line = <$in>) {
        last if $line !~ /\n\z/;
        $self->{at}[$i] += length $line;
        chomp $line;
        if ($line =~ /^#/) {
            $self->{notes}{$1}++ if $line =~ /^# (lost with [^:]+|login): /;
            $self->{last_note} = "client $i: $line" if $line !~ /^# end/;
            next;
        }
        my ($seq, $kind, $outcome, $t0, $t1, $state, $lsn) = split / /, $line;
        my $r = { client => $i, seq => $seq, kind => $kind, told => $outcome, t0 => $t0, t1 => $t1, state => $state, lsn => $lsn };
        $self->_count($r);
        push @new, $r if $outcome =~ /[cnu]/;
    }
    return @new;
}

sub _count
{
    my ($self, $r) = @_;
    my $c = $self->{count};
    if ($r->{kind} eq 'sum') {
        $c->{ $r->{told} eq 'r' ? 'reads' : 'reads_failed' }++;
        $self->_bad("client $r->{client}: sum(bal) is $r->{state}") if $r->{told} eq 'v';
        $c->{lost_connections}++ if $r->{state} eq 'lost';
        return;
    }
    $c->{transactions}++;
    $c->{lost_connections}++ if $r->{state} eq 'lost';
    if ($r->{told} eq 'c') {
        $c->{committed}++;
        my $wait = $r->{t1} - $r->{t0};
        $self->{longest} = $wait if $wait > $self->{longest};
        $self->{last}[ $r->{client} ] = $r->{t1};
    } elsif ($r->{told} eq 'u') {
        $c->{ $r->{state} eq '08007' ? 'unknown_08007' : 'unknown_lost' }++;
        $self->{kinds}{"$r->{kind} $r->{state}"}++;
    } elsif ($r->{state} eq '-') {
        $c->{rolled_back}++;
    } else {
        $c->{refused}++;
        $self->{states}{ $r->{state} }++;
    }
}

# Reads the logs only; true if every client has committed something that began after a moment.
sub all_since
{
    my ($self, $when) = @_;
    $self->read_logs;
    return !grep { $_ < $when } @{ $self->{last} };
}

sub read_logs
{
    my ($self) = @_;
    push @{ $self->{new} }, $self->_read_client($_) for 0 .. $self->{clients} - 1;
}

# The commits that were acknowledged since the last step, each with the times t0 and t1 of its request and its answer.
sub new_commits
{
    my ($self) = @_;
    $self->read_logs;
    return grep { $_->{told} eq 'c' } @{ $self->{new} };
}

sub step
{
    my ($self) = @_;
    $self->read_logs;
    my @new = @{ delete $self->{new} // [] };
    return unless @new;
    my $from = join ', ', map { "($_, $self->{upto}[$_])" } 0 .. $self->{clients} - 1;
    my %there;
    my $new = join ' UNION ALL ', map { "SELECT * FROM $_ WHERE client = v.c AND seq > v.s" } qw(keyed plain);
    for (split /\n/, $self->{sql}->("SELECT r.client, r.seq, r.tli, r.lsn - '0/0', r.node FROM (VALUES $from) v(c, s), LATERAL ($new) r")) {
        my ($client, $seq, @where) = split / /;
        push @{ $there{"$client $seq"} }, \@where;
    }
    my @committed;
    for my $r (@new) {
        my $there = $there{"$r->{client} $r->{seq}"} // [];
        $self->_verdict($r, $there) if @$there != ($r->{told} eq 'c');
        if ($r->{told} eq 'c' && @$there) {
            @$r{qw(tli lsn node)} = @{ $there->[0] };
            $r->{tli} = hex $r->{tli};
            push @committed, $r;
        }
        $self->{upto}[ $r->{client} ] = $r->{seq};
        my $told = \$self->{told}[ $r->{client} ];
        $$told .= ' ' x ($r->{seq} - length $$told) if length $$told < $r->{seq};
        substr($$told, $r->{seq}, 1) = $r->{lost} ? 'l' : $r->{told};
    }
    $self->_order(@committed);
}

# One whose rows are not as many as its client was told to have.
sub _verdict
{
    my ($self, $r, $there) = @_;
    my $what = sprintf 'client %d seq %d (%s, state %s, %.3f to %.3f)', @$r{qw(client seq kind state t0 t1)};
    # The keyed table cannot show a second one; the plain one can.
    $self->_bad("$what: applied " . @$there . ' times') if @$there > 1;
    $self->_bad("$what: told that it is not applied, but it is there") if $r->{told} eq 'n' && @$there;
    if ($r->{told} eq 'c' && !@$there) {
        $r->{lost} = 1;
        $self->{count}{lost}++;
        push @{ $self->{lost} }, $r;
        $self->_bad("$what: acknowledged, but it is not there") unless $self->{asynchronous};
    }
}

# What was asked after another one had been acknowledged lies behind it on one lineage: no second primary acknowledges meanwhile.
sub _order
{
    my ($self, @new) = @_;
    my $behind = sub { my ($x, $tli, $lsn) = @_; return $x->{tli} < $tli || $x->{lsn} < $lsn };
    my @seen = sort { $a->{t1} <=> $b->{t1} } @{ $self->{seen} }, @new;
    my ($tli, $lsn, $n) = ($self->{older}[1] || 0, $self->{older}[2], 0);
    for my $x (sort { $a->{t0} <=> $b->{t0} } @new) {
        next if $x->{t0} < $self->{older}[0];
        while ($n < @seen && $seen[$n]{t1} < $x->{t0}) {
            my $y = $seen[ $n++ ];
            $tli = $y->{tli} if $y->{tli} > $tli;
            $lsn = $y->{lsn} if $y->{lsn} > $lsn;
        }
        next unless $behind->($x, $tli, $lsn);
        $self->_bad("client $x->{client} seq $x->{seq}: acknowledged by $x->{node} at timeline $x->{tli}, position $x->{lsn}, after timeline $tli, position $lsn had acknowledged");
    }
    # The last batch is kept, as what began meanwhile is still to come.
    for my $y (@{ $self->{seen} }) {
        $self->{older}[0] = $y->{t1} if $y->{t1} > $self->{older}[0];
        $self->{older}[1] = $y->{tli} if $y->{tli} > ($self->{older}[1] || 0);
        $self->{older}[2] = $y->{lsn} if $y->{lsn} > $self->{older}[2];
    }
    $self->{seen} = \@new;
}

sub _position { my ($lsn) = @_; my ($h, $l) = map { hex } split m{/}, $lsn; return $h * 4294967296 + $l }

# Asynchronous mode: what is wrong with the losses since the last time, by the events that report them; empty if nothing is. Positions
# are known of those that asked for theirs within the transaction, before its commit: that may be in front of the fork.
sub losses
{
    my ($self, @reports) = @_;
    my $max_lag = 1024 * 1024;    # failover_max_lag, the default
    my @known = map { _position($_->{lsn}) } grep { $_->{lsn} ne '-' } splice @{ $self->{lost} };
    my @ranges = map { [ _position($_->{lsn_from}), _position($_->{lsn_to}) ] } grep { $_->{lsn_from} } @reports;
    return 'no loss is reported' unless @ranges;
    my @outside = grep { my $p = $_; !grep { $p <= $_->[1] } @ranges } @known;
    my @far = grep { my $p = $_; grep { $p > $_->[0] + $max_lag } @ranges } @known;
    return join '; ', @outside ? "not reported: @outside" : (), @far ? "beyond failover_max_lag: @far" : ();
}

sub balances { my ($self) = @_; my $n = $self->{sql}->($balances); $self->_bad("$n accounts do not hold what the rows say") if $n; return $n }

# Everything again: nothing that was there before may have gone since.
sub final
{
    my ($self) = @_;
    $self->step;
    $self->balances;
    my @there = map { "\0" x length } @{ $self->{told} };
    for (split /\n/, $self->{sql}->("SELECT client, seq, count(*) FROM $rows r GROUP BY 1, 2")) {
        my ($client, $seq, $n) = split / /;
        substr($there[$client], $seq, 1) = $n > 1 ? '2' : '1' if $seq < length $there[$client];
    }
    for my $i (0 .. $self->{clients} - 1) {
        for my $seq (1 .. length($there[$i]) - 1) {
            my ($told, $is) = map { substr $_, $seq, 1 } $self->{told}[$i], $there[$i];
            my $ok = $told eq 'c' ? $is eq '1' : $told =~ /[nl]/ ? $is eq "\0" : $is ne '2';
            $self->_final_bad($i, $seq, $told, $is) unless $ok;
        }
    }
}

sub _final_bad
{
    my ($self, $client, $seq, $told, $is) = @_;
    if ($told eq 'c' && $is eq "\0" && $self->{asynchronous}) {
        $self->{count}{lost}++;
        push @{ $self->{lost} }, { client => $client, seq => $seq, kind => '?', lsn => '-' };
        return;
    }
    $self->_bad("client $client seq $seq: at the end: told $told, there " . ($is eq "\0" ? 0 : $is));
}

1;
