-- Copies the rows that have an id, once for each fresh id. Foreign keys do not apply, so any order of tables works.
set foreign_key_checks = 0, @original = convert(x'{original}' using utf8mb4), @fresh = convert(x'{fresh}' using utf8mb4);
delimiter //
for copy in (
    select concat('insert into ', relation, ' (', group_concat(name order by name), ') select ',
        group_concat('if(', has_id, ', fresh.id, ', case
            when not is_unique then concat('old.', name)
            when data_type in ('int', 'bigint')
                then concat('(select greatest(max(', name, '), 1000000000) from ', relation, ') + row_number() over ()')
            else concat('left(concat(fresh.number, old.', name, '), ', coalesce(width, 36), ')') end, ')' order by name),
        ' from ', relation, ' old, json_table(@fresh, "$[*]" columns (number for ordinality, id text charset ascii path "$")) fresh',
        ' where ', group_concat(has_id separator ' or ')) statement
    from (
        select concat('`', table_name, '`') relation, concat('`', column_name, '`') name, data_type, character_maximum_length width,
            column_key = 'UNI' or (column_key = 'PRI' and sum(column_key = 'PRI') over (partition by table_name) = 1) is_unique,
            if(@original not regexp '^[0-9]{1,7}$' or column_key <> '',
                concat('binary concat(old.`', column_name, '`) = binary @original'), 'false') has_id
        from information_schema.columns join information_schema.tables using (table_schema, table_name)
        where table_schema = database() and table_type = 'BASE TABLE' and is_generated = 'NEVER'
    ) expressions group by relation
) do
    begin
        declare continue handler for sqlexception show errors;
        execute immediate copy.statement;
    end;
end for //
