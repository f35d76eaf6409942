# Makes random transactions for the tables of schema.sql. The caller seeds rand().
#
# A step is a hash with `request` (the fields of a line for a driver program) or `pause` (seconds), and with what Judge.pm expects of it:
#   rows      the whole answer
#   error     its SQLSTATE
#   read      a read whose answer depends on a book: see _read
#   snapshot  the statement takes the snapshot of a REPEATABLE READ transaction, if there is none yet
#   locks     the tables that the transaction has locked after this step
#   tables    the tables that it reads
#   export    it reads the table `stock`, which cannot change between two reads of a transaction
#   outside   the step comes before or after the transaction
package Transactions;

use strict;
use warnings;
use Exporter 'import';
use List::Util qw(pairs sum0);

our @EXPORT_OK = qw(@BOOKS $ROWS chance one_of weighted);

our @BOOKS = qw(busy slow calm wide subscribed imported indexed);
our $ROWS  = 40;
my $ITEMS_OF_A_ROW    = 150;
my %HOUR_OF_THE_EPOCH = (UTC => 0, 'Asia/Tokyo' => 9, 'America/Lima' => 19);
my @OUTSIDE           = (outside => 1, snapshot => 0, locks => {});

sub chance { my ($percent) = @_; return rand(100) < $percent }
sub one_of { my (@choices) = @_; return $choices[ rand @choices ] }

# Takes pairs of a weight and a choice.
sub weighted
{
    my (@list) = @_;
    my $left = rand sum0(map { $_->[0] } pairs @list);
    for my $pair (pairs @list) {
        return $pair->[1] if ($left -= $pair->[0]) < 0;
    }
    return $list[-1];
}

# ---- What a read returns ----

# The value of a row after commit n of its book.
sub _value { my ($id, $n) = @_; return $n - ($n - $id) % $ROWS }

# Each form returns the text after SELECT, its parameters, its tables, and a function that gives the rows after commit n. `$ids` are the
# rows that row security shows. In the text, @ stands for the columns that every read has, and # for a further condition.

# A finished portal with a LIMIT keeps its page pinned.
sub _point_read
{
    my ($self, $book, $ids) = @_;
    my ($table, $id) = (one_of("${book}_debit", "${book}_credit"), ($self->{newest}{$book} + int(rand 4) - 1) % $ROWS);
    return ("d.v, @ FROM $table d WHERE d.id = ? # LIMIT 1", [$id], [$table], sub { my ($n) = @_; map { _value($_, $n) } grep { $_ == $id } @$ids });
}

# Looks a row up by its value, which the next commits change. An index that is built after those lacks the old value.
sub _lookup_read
{
    my ($self, $book, $ids) = @_;
    my ($table, $id) = ("${book}_debit", ($self->{newest}{$book} + one_of(1, 1, 2)) % $ROWS);
    return ("d.v, @ FROM $table d WHERE d.v = (SELECT v FROM $table WHERE id = ?) #", [$id], [$table], sub { my ($n) = @_; map { _value($_, $n) } grep { $_ == $id } @$ids });
}

sub _list_read
{
    my ($self, $book, $ids) = @_;
    my ($table, $from) = (one_of("${book}_debit", "${book}_credit"), int rand $ROWS);
    return ("d.id, d.v, @ FROM $table d WHERE d.id >= ? # ORDER BY d.id", [$from], [$table],
        sub { my ($n) = @_; map { "$_," . _value($_, $n) } grep { $_ >= $from } @$ids });
}

sub _sums
{
    my ($n, @ids) = @_;
    my $sum = @ids ? $ITEMS_OF_A_ROW * sum0(map { _value($_, $n) } @ids) : '';
    return join ',', $ITEMS_OF_A_ROW * @ids, $sum, $sum;
}

sub _join { my ($book) = @_; return "FROM item JOIN ${book}_debit d USING (id) JOIN ${book}_credit c USING (id) WHERE d.id <> ? #" }

sub _total_read
{
    my ($self, $book, $ids) = @_;
    my $except = int rand $ROWS;
    return ('count(*), sum(d.v), sum(c.v), @ ' . _join($book), [$except], [ "${book}_debit", "${book}_credit" ],
        sub { my ($n) = @_; _sums($n, grep { $_ != $except } @$ids) });
}

sub _function_read
{
    my ($self, $book, $ids) = @_;
    my (undef, @rest) = _total_read($self, $book, $ids);
    return ("d.n, d.debit, d.credit, @ FROM ${book}_total(?) d WHERE true #", @rest);
}

sub _grouped_read
{
    my ($self, $book, $ids) = @_;
    my $except = int rand $ROWS;
    my @groups;
    push @{ $groups[ $_ % 4 ] }, $_ for grep { $_ != $except } @$ids;
    return ('mod(d.id, 4), count(*), sum(d.v), sum(c.v), @ ' . _join($book) . ' GROUP BY 1 ORDER BY 1', [$except], [ "${book}_debit", "${book}_credit" ],
        sub { my ($n) = @_; map { "$_," . _sums($n, @{ $groups[$_] }) } grep { $groups[$_] } 0 .. 3 });
}

# Returns the partitions of the table that this form of read cannot prune.
sub _partitions
{
    my ($table, $form) = @_;
    return if $table !~ /slow|wide/;
    return "${table}_new" if $form == \&_point_read;
    return map {"${table}_$_"} 'new', $form == \&_list_read ? () : 'old', $table =~ /wide/ ? map {"p$_"} 100 .. 299 : ();
}

# Returns a condition on the time that every row meets on one server, the clock that would break it, and its parameters. A commit that was
# not acknowledged when the transaction began may have a later time.
sub _time_condition
{
    my ($self, $book, $form) = @_;
    return ('d.expires > CURRENT_TIMESTAMP', 'ahead') if $form == \&_function_read || chance(40);
    return ('(d.since <= now() OR d.v > ?)', 'behind', $self->{newest}{$book});
}

# Returns the statement with its parameters, and what the judge needs: the book, the tables, `rows_after` (the rows after commit n, without
# their last two columns: now() or 0, and the server's port), the clock that could hide rows, and the traits by which reads on replicas are
# counted. The caller may choose the book.
sub _read
{
    my ($self, $chosen) = @_;
    my $state = $self->{state};
    my $book = $chosen // weighted(28 => 'busy', 28 => 'slow', 28 => 'calm', 4 => 'wide', 4 => 'subscribed', 4 => 'imported', $self->{indexes} ? 10 : 0 => 'indexed');
    my ($expensive, $now, $own) = (chance(50), chance($self->{clocks} ? 40 : 12), chance($state->{wrote} ? 60 : 8));
    ($book, $expensive, $now, $own) = ('busy', 0, chance(20), 0) if $self->{short};
    $expensive = 0 if $self->{lone};
    my @ids = grep { $state->{role} ne 'other' || 't' . $_ % 3 eq $state->{'app.tenant'} } 0 .. $ROWS - 1;
    my $form = $expensive ? one_of(\&_total_read, \&_grouped_read, \&_function_read) : one_of(\&_point_read, \&_point_read, \&_list_read);
    ($form, $expensive) = (\&_lookup_read, 0) if $book eq 'indexed' && ($chosen || chance(50));
    my ($sql, $parameters, $tables, $rows) = $form->($self, $book, \@ids);

    my $columns = join ', ', $own ? '(SELECT v FROM own WHERE id = ?)' : 0, 'current_user',
        (map { "current_setting('$_', true)" } qw(app.tenant app.request)), 'extract(hour FROM to_timestamp(0))::int',
        $now ? '(extract(epoch FROM now()) * 1000000)::bigint' : 0, 'here()';
    my $common = join ',', $own ? $state->{own} : 0, $state->{role} eq 'none' ? $self->{user} : $state->{role},
        @$state{qw(app.tenant app.request)}, $HOUR_OF_THE_EPOCH{ $state->{TimeZone} };
    $sql =~ s/@/$columns/;

    # A read through partitions or a policy's function is lent only if it takes longer than its locks.
    my $ms = $expensive && $book =~ /slow|calm/ ? 5 : undef;
    $ms = chance(1) ? $self->{report_ms} : $ms // 0 if $self->{report_ms};
    my ($valid, $clock, @floor) = $now ? $self->_time_condition($book, $form) : ();
    push @$parameters, @floor, $ms // ();
    $sql =~ s/ #/($now ? " AND $valid" : '') . (defined $ms ? ' AND (SELECT takes(?))' : '')/e;
    my @hidden = $book eq 'calm' && $state->{role} eq 'other' ? 'banned' : map { _partitions($_, $form) } @$tables;
    $state->{locks} = { %{ $state->{locks} }, map { $_ => 1 } @$tables, @hidden };
    my $shape = $form == \&_function_read ? 'function' : @hidden ? { slow => 'partitions', wide => 'partitions', calm => 'policy' }->{$book} : undef;
    return ([ "SELECT $sql", $own ? $self->{session} : (), @$parameters ],
        { book => $book, tables => [ @$tables, @hidden ], clock => $clock, shape => $shape, expensive => $expensive, has_settings => $state->{has_settings},
            rows_after => sub { map { "$_,$common" } $rows->(@_) } });
}

# ---- Steps ----

sub _add
{
    my ($self, $request, %expected) = @_;
    push @{ $self->{steps} }, { request => $request, locks => $self->{state}{locks}, tables => $expected{read} ? $expected{read}{tables} : [], %expected };
    return;
}

sub _add_select { my ($self, $statement, @rows) = @_; return $self->_add([ 'all', @$statement ], rows => \@rows, snapshot => 1) }

sub _add_read
{
    my ($self, %expected) = @_;
    my ($statement, $read) = $self->_read(delete $expected{book});
    $read->{first_only} = $read->{limited} = !$self->{short} && chance(25);
    return $self->_add([ $read->{first_only} ? 'first' : 'all', @$statement ], read => $read, snapshot => 1, %expected);
}

# The result may fit into the fetch size or not, and another read may come before its other rows.
sub _add_fetches
{
    my ($self) = @_;
    my ($statement, $read) = $self->_read;
    $read->{limited} = 1;
    $self->_add([ 'open', one_of(1, 2, 4, 50), @$statement ], read => $read, snapshot => 1);
    $self->_add_read if chance(30);
    return $self->_add(['rest'], read => $read);
}

sub _add_settings
{
    my ($self) = @_;
    my %value = (role => one_of(qw(other other none)), 'app.tenant' => 't' . int(rand 3), 'app.request' => 'r' . int(rand 1000), TimeZone => one_of(qw(Asia/Tokyo America/Lima)));
    my ($name, $custom, @all) = (one_of(sort keys %value), one_of(qw(tenant request)), sort keys %value);
    my @two = qw(role app.tenant);
    my $json = '[' . join(',', map { qq(["$_","$value{$_}"]) } @all) . ']';
    my $set = one_of(
        sub { $self->_add([ 'all', $name eq 'role' ? "SET LOCAL ROLE $value{role}" : "SET LOCAL $name = '$value{$name}'" ], rows => []); $name },
        sub { $self->_add_select([ "SELECT set_config('$name', ?, true)", $value{$name} ], $value{$name}); $name },
        sub { $self->_add_select([ 'SELECT ' . join(', ', map { "set_config('$_', ?, true)" } @all), @value{@all} ], join ',', @value{@all}); @all },
        sub { $self->_add_select([ 'SELECT set_config(?, ?, true), set_config(?, ?, true)', %value{@two} ], join ',', @value{@two}); @two },
        sub { $self->_add_select([ q(SELECT set_config('app.' || ?, ?, true)), $custom, $value{"app.$custom"} ], $value{"app.$custom"}); "app.$custom" },
        sub { $self->_add_select([ 'SELECT set_config(el->>0, el->>1, true) FROM json_array_elements(?::json) el', $json ], @value{@all}); @all });
    $self->{state}{$_} = $value{$_} for $set->();
    $self->{state}{has_settings} = 1;
    return;
}

sub _add_write
{
    my ($self) = @_;
    @{ $self->{state} }{qw(own wrote)} = (1 + int rand 1e9, 1);
    return $self->_add([ 'all', 'UPDATE own SET v = ? WHERE id = ?', $self->{state}{own}, $self->{session} ], rows => [], snapshot => 1);
}

# A statement that is no plain read, and is allowed in a READ ONLY transaction. A transaction that stays on its replica can only read
# the large object there.
sub _add_unusual
{
    my ($self) = @_;
    my $kind = $self->{read_only} && $self->{repeatable} ? 'blob' : one_of(qw(blob function dynamic unlogged));
    return $self->_add([ 'blob', 5000 ], rows => ['large']) if $kind eq 'blob';
    return $self->_add_select([ 'SELECT count_rows(?)', 'item' ], $ROWS * $ITEMS_OF_A_ROW) if $kind eq 'dynamic';
    return $self->_add_select(['SELECT v FROM cache'], 7) if $kind eq 'unlogged';
    my $tenant = $self->{state}{'app.tenant'} = 't' . int rand 3;
    return $self->_add_select([ 'SELECT set_tenant(?)', $tenant ], $tenant);
}

# The backend must have the locks of a direct run. One that takes them late may have skipped some, which Judge::table_locked looks after.
sub _add_lock_list
{
    my ($self) = @_;
    my @locks = sort keys %{ $self->{state}{locks} };
    my $list  = q(SELECT DISTINCT relname::text FROM pg_locks JOIN pg_class c ON c.oid = relation WHERE pid = pg_backend_pid())
        . q( AND relkind IN ('r', 'p') AND relname ~ '_debit|_credit|banned' AND relname <> ALL (string_to_array(?, ' ')) ORDER BY 1);
    return $self->{read_only} || $self->{replica_reads} ? $self->_add_select([ $list, "none @locks" ]) : $self->_add_select([ $list, 'none' ], @locks);
}

# The error releases the locks that were taken since the savepoint, and the next read must be refused.
sub _add_failure
{
    my ($self, $locks_before) = @_;
    $self->{state}{locks} = $locks_before;
    my $divisor = chance(50) ? 'item' : 'own';
    $self->_add([ 'all', "SELECT count(*) / ? FROM $divisor", 0 ], error => '22012');
    $self->_add([ 'all', 'SELECT count(*) FROM item' ], error => '25P02') if chance(70);
    return;
}

# Adds a transaction or a savepoint, with its statements and its end.
sub _add_block
{
    my ($self, $depth, @request) = @_;
    my %before = %{ $self->{state} };
    $self->_add(\@request);
    $self->_add_settings if !$depth && chance(40);
    for (0 .. rand($depth ? 2 : 5)) {
        push @{ $self->{steps} }, { pause => rand 0.02 } if chance(15);
        weighted(
            60 => sub { $self->_add_read },
            12 => sub { $self->_add_fetches },
            6  => sub { $self->_add_settings },
            $depth < 2         ? 10 : 0 => sub { $self->_add_block($depth + 1, 'savepoint') },
            $self->{read_only} ? 0  : 10 => sub { $self->_add_write },
            $self->{unusual}   ? 15 : 0 => sub { $self->_add_unusual })->();
    }
    $self->_add_lock_list if !$depth && !($self->{read_only} && $self->{repeatable}) && chance(40);
    my $fails = chance($depth ? 20 : 3);
    $self->_add_failure($before{locks}) if $fails;
    my $end = $fails || chance($depth ? 40 : 10) ? 'rollback' : 'commit';
    $self->{state} = \%before if $end eq 'rollback';
    $self->{state} = { %before, own => $self->{state}{own} } unless $depth;
    return $self->_add([$end]);
}

# A few cheap reads of the busy book, with time between them for a neighbour to change the page or the table.
sub _add_short_reader
{
    my ($self, @begin) = @_;
    $self->_add(\@begin);
    for (0 .. 2 + rand 2) {
        $self->_add_read;
        push @{ $self->{steps} }, { pause => rand 0.05 };
    }
    $self->{state}{locks} = {};
    return $self->_add(['commit']);
}

# Reads outside of a transaction, of books that no tanist writes. Nothing else tells the session of their commits.
sub _add_lone_reads
{
    my ($self) = @_;
    for (1 .. 4) {
        $self->_add_read(book => one_of(qw(imported subscribed)), @OUTSIDE);
        push @{ $self->{steps} }, { pause => rand 0.03 };
    }
    return;
}

# A report whose snapshot is likely to be older than the index that its last read uses.
sub _add_report
{
    my ($self, @begin) = @_;
    $self->_add(\@begin);
    $self->_add_read(book => 'calm');
    push @{ $self->{steps} }, { pause => rand 1.2 };
    $self->_add_read(book => $_) for one_of(qw(busy slow)), 'indexed';
    $self->{state}{locks} = {};
    return $self->_add(['commit']);
}

# Reads the table `stock` twice, with time between for a loader to empty it.
sub _add_export
{
    my ($self, @begin) = @_;
    my @export = ([ 'all', 'SELECT count(*), max(delivery), here() FROM stock' ], export => 1, tables => ['stock'], snapshot => 1);
    $self->_add(\@begin);
    $self->{state}{locks} = { stock => 1 };
    $self->_add(@export);
    push @{ $self->{steps} }, { pause => $self->{export_seconds} // rand 0.8 };
    $self->_add_read;
    $self->_add(@export);
    $self->{state}{locks} = {};
    return $self->_add(['commit']);
}

# Options: user, session (its row of the table `own`), own (the value there), newest (the last commit of each book), unusual (see
# _add_unusual), short (see _add_short_reader), lone (see _add_lone_reads), indexes and reloads (some transactions are reports or exports),
# export_seconds (this one is an export with such a pause), clocks (more reads use the time), replica_reads,
# report_ms (one read in a hundred takes so long).
# Returns a hash with steps, read_only, repeatable, and `own` as it is afterwards.
sub generate
{
    my (%o) = @_;
    my ($add, $read_only, $repeatable)
        = $o{short}                                       ? (\&_add_short_reader, 1, chance(15))
        : $o{lone}                                        ? (\&_add_lone_reads, 1, 0)
        : $o{indexes} && chance(25)                       ? (\&_add_report, 1, 1)
        : $o{export_seconds} || $o{reloads} && chance(25) ? (\&_add_export, 1, 0)
        :                                                   (sub { $_[0]->_add_block(0, @_[ 1 .. $#_ ]) }, chance(50), chance(35));
    my $self = bless { %o, steps => [], read_only => $read_only, repeatable => $repeatable }, __PACKAGE__;
    $self->{state} = { role => 'none', 'app.tenant' => '', 'app.request' => '', TimeZone => 'UTC', own => $o{own}, locks => {} };
    $self->_add_read(@OUTSIDE) if !$o{lone} && chance($o{clocks} ? 80 : 15);
    $self->{state}{locks} = {};
    $add->($self, 'begin', $repeatable ? 'repeatable_read' : 'read_committed', $read_only ? 'read_only' : 'read_write');
    $self->_add_read(@OUTSIDE) if !$o{lone} && chance(20);
    return { %$self{qw(steps read_only repeatable)}, own => $self->{state}{own} };
}

1;
